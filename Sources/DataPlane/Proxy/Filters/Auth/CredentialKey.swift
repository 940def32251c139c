import Cryptography
import HTTPWire

/// An HMAC of a credential and the data that it is verified against, which reveals neither.
struct CredentialKey: Hashable, Sendable {
    /// Computes a key from a list of byte strings.
    struct Builder {
        private var hmac: HMACSHA256

        init(_ hmac: HMACSHA256) { self.hmac = hmac }

        mutating func add(number: UInt64) { withUnsafeBytes(of: number) { self.hmac.update($0) } }

        /// Adds a part after its length, so that different lists cannot produce the same HMAC input.
        mutating func add(_ bytes: UnsafeRawBufferPointer) {
            self.add(number: UInt64(bytes.count))
            self.hmac.update(bytes)
        }

        mutating func add(_ bytes: [UInt8]) { bytes.withUnsafeBytes { self.add($0) } }

        mutating func add(_ text: String) { text.withBytes { self.add($0) } }

        mutating func add(_ key: CredentialKey) { withUnsafeBytes(of: key.words) { self.add($0) } }

        mutating func finish() -> CredentialKey {
            var key: CredentialKey = CredentialKey()
            withUnsafeMutablePointer(to: &key.words) { self.hmac.finish(into: $0) }
            return key
        }
    }

    var words: SIMD4<UInt64> = .zero

    /// Hashes one word, which is as unpredictable as all four.
    func hash(into hasher: inout Hasher) { hasher.combine(self.words.x) }
}
