import Cryptography
import Testing

@testable import Backends

@Suite struct StickyKeyTests {
    private static let secret = SymmetricKey(data: Array(0..<32).map { UInt8($0) })
    private let key = StickyKey(secret: secret, pool: "api", cookie: "apus")

    private func sealed(_ issued: UInt32 = 1_000) -> [UInt8] {
        self.key.seal(.init(tag: self.key.tag(of: "b1"), issued: issued))
    }

    @Test func what_was_signed_is_read_again() {
        let content = StickyKey.Content(tag: self.key.tag(of: "b1"), issued: .max)
        #expect(self.key.open(self.key.seal(content)) == content)
        #expect(self.key.tag(of: "b1") != self.key.tag(of: "b2"))
    }

    @Test func another_key_pool_or_name_reads_nothing_and_has_other_tags() {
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

    @Test func every_changed_bit_and_every_other_length_is_refused() {
        let sealed = self.sealed()
        for bit in 0..<(sealed.count * 8) {
            var changed = sealed
            changed[bit / 8] ^= 1 << UInt8(bit % 8)
            #expect(self.key.open(changed) == nil)
        }
        for count in 0..<sealed.count { #expect(self.key.open(Array(sealed[..<count])) == nil) }
        #expect(self.key.open(sealed + [0]) == nil)
    }

    @Test func a_cookie_tells_nothing_of_its_backend() {
        let sealed = self.sealed()
        let name = Array("b1".utf8)
        #expect(!zip(sealed, sealed.dropFirst()).contains { [$0.0, $0.1] == name })
    }
}
