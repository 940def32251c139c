import Cryptography
import TestTraits
import Testing

@testable import Backends

@Suite(.sockets) struct StickyCookieSignerTests {
    private static let secret = SymmetricKey(data: Array(0..<32).map { UInt8($0) })
    private let key = StickyCookieSigner(secret: secret, pool: "api", cookie: "apus")

    private func sealed(_ issued: UInt32 = 1_000) -> [UInt8] {
        self.key.sign(.init(backendTag: self.key.backendTag(forName: "b1"), issuedAt: issued))
    }

    @Test func a_signed_cookie_round_trips() {
        let content = StickyCookieSigner.CookiePayload(backendTag: self.key.backendTag(forName: "b1"), issuedAt: .max)
        #expect(self.key.verify(self.key.sign(content)) == content)
        #expect(self.key.backendTag(forName: "b1") != self.key.backendTag(forName: "b2"))
    }

    @Test func cookies_and_tags_are_bound_to_key_pool_and_name() {
        let others = [
            StickyCookieSigner(
                secret: SymmetricKey(data: Array(repeating: UInt8(7), count: 32)),
                pool: "api",
                cookie: "apus"
            ),
            StickyCookieSigner(secret: Self.secret, pool: "web", cookie: "apus"),
            StickyCookieSigner(secret: Self.secret, pool: "api", cookie: "sid"),
            // The same characters, split differently between pool and cookie.
            StickyCookieSigner(secret: Self.secret, pool: "apia", cookie: "pus"),
        ]
        for other in others {
            #expect(other.verify(self.sealed()) == nil)
            #expect(other.backendTag(forName: "b1") != self.key.backendTag(forName: "b1"))
        }
    }

    @Test func any_changed_bit_or_length_is_rejected() {
        let sealed = self.sealed()
        for bit in 0..<(sealed.count * 8) {
            var changed = sealed
            changed[bit / 8] ^= 1 << UInt8(bit % 8)
            #expect(self.key.verify(changed) == nil)
        }
        for count in 0..<sealed.count { #expect(self.key.verify(Array(sealed[..<count])) == nil) }
        #expect(self.key.verify(sealed + [0]) == nil)
    }

    @Test func a_cookie_does_not_reveal_its_backend() {
        let sealed = self.sealed()
        let name = Array("b1".utf8)
        #expect(!zip(sealed, sealed.dropFirst()).contains { [$0.0, $0.1] == name })
    }
}
