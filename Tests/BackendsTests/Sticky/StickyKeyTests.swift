import Cryptography
import Testing

@testable import Backends

@Suite struct StickyKeyTests {
    private static let secret = SymmetricKey(data: Array(0..<32).map { UInt8($0) })
    private let key = StickyKey(secret: secret, pool: "api", cookie: "apus")

    private func sealed(_ issued: UInt32 = 1_000) -> [UInt8] {
        self.key.seal(.init(tag: self.key.tag(of: "b1"), issuedAt: issued))
    }

    @Test func a_signed_cookie_round_trips() {
        let content = StickyKey.Content(tag: self.key.tag(of: "b1"), issuedAt: .max)
        #expect(self.key.open(self.key.seal(content)) == content)
        #expect(self.key.tag(of: "b1") != self.key.tag(of: "b2"))
    }

    @Test func cookies_and_tags_are_bound_to_key_pool_and_name() {
        let others = [
            StickyKey(secret: SymmetricKey(data: Array(repeating: UInt8(7), count: 32)), pool: "api", cookie: "apus"),
            StickyKey(secret: Self.secret, pool: "web", cookie: "apus"),
            StickyKey(secret: Self.secret, pool: "api", cookie: "sid"),
            // The same characters, split differently between pool and cookie.
            StickyKey(secret: Self.secret, pool: "apia", cookie: "pus"),
        ]
        for other in others {
            #expect(other.open(self.sealed()) == nil)
            #expect(other.tag(of: "b1") != self.key.tag(of: "b1"))
        }
    }

    @Test func any_changed_bit_or_length_is_rejected() {
        let sealed = self.sealed()
        for bit in 0..<(sealed.count * 8) {
            var changed = sealed
            changed[bit / 8] ^= 1 << UInt8(bit % 8)
            #expect(self.key.open(changed) == nil)
        }
        for count in 0..<sealed.count { #expect(self.key.open(Array(sealed[..<count])) == nil) }
        #expect(self.key.open(sealed + [0]) == nil)
    }

    @Test func a_cookie_does_not_reveal_its_backend() {
        let sealed = self.sealed()
        let name = Array("b1".utf8)
        #expect(!zip(sealed, sealed.dropFirst()).contains { [$0.0, $0.1] == name })
    }
}
