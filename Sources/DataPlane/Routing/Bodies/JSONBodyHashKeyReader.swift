package import ApusConfiguration
import Balancing
import Base

/// Computes a load balancing hash key from a value near the start of a JSON request body.
///
/// Parsing stops at the end of that value, so the rest of the body does not affect the key. Nodes of different releases
/// must compute the same keys.
package struct JSONBodyHashKeyReader {
    /// The minimum number of bytes needed to hash a JSON value that extends beyond the scanned part of the body.
    ///
    /// A shorter prefix is identical in most requests, which would all go to one backend.
    private static let minBytesToHashTruncatedValue = 256

    private var tokenizer: JSONTokenizer

    /// Whether a body that starts with this byte may be a JSON object or array.
    package static func mayBeginDocument(_ byte: UInt8) -> Bool { "{[ \t\r\n".utf8.contains(byte) }

    /// Returns the load balancing hash key from a JSON body or its first bytes, or nil if the value is missing, null or
    /// an empty string.
    package static func hash(_ key: Pool.JSONHashKey, in body: UnsafeRawBufferPointer) -> UInt64? {
        let bytes = UnsafeRawBufferPointer(rebasing: body.prefix(key.maxScannedBodyBytes))
        var hasher = JSONBodyHashKeyReader(tokenizer: JSONTokenizer(bytes: bytes))
        for token in key.pointerTokens where !hasher.moveToChild(token) { return nil }
        guard key.elementFilter.isEmpty || hasher.moveToElement(where: { $1.objectHasMembers(key.elementFilter) })
        else {
            return nil
        }
        hasher.tokenizer.skipWhitespace()
        let value = bytes[hasher.tokenizer.position...]
        if value.starts(with: "null".utf8) { return nil }
        if let hash = hasher.consumeAndHashValue(computesHash: true) {
            return hash == HashKeyFallbackChain.emptyValueHash ? nil : hash
        }
        guard bytes.count == key.maxScannedBodyBytes, value.count >= Self.minBytesToHashTruncatedValue else {
            return nil
        }
        // The JSON value extends beyond the scanned part of the body, so its visible length depends on where it starts.
        // Round that length down to a power of two, so that small shifts rarely change the hash.
        let length = 1 << (Int.bitWidth - 1 - value.count.leadingZeroBitCount)
        return XXH64.hash(UnsafeRawBufferPointer(rebasing: value.prefix(length)))
    }

    // MARK: Finding the value

    /// Consumes a structural character and the whitespace before it.
    private mutating func consume(_ character: Unicode.Scalar) -> Bool {
        self.tokenizer.skipWhitespace()
        return self.tokenizer.consume(UInt8(ascii: character))
    }

    /// Moves to the member or element of the current value that a JSON pointer token names.
    private mutating func moveToChild(_ pointerToken: String) -> Bool {
        guard self.consume("{") else {
            guard let wanted = JSONPointerTree.parseArrayIndex(pointerToken) else { return false }
            return self.moveToElement { index, _ in index == wanted }
        }
        let wanted = XXH64.hash(pointerToken)
        repeat {
            guard let name = self.consumeAndHashString(computesHash: true), self.consume(":") else { return false }
            if name == wanted { return true }
        } while self.consumeAndHashValue(computesHash: false) != nil && self.consume(",")
        return false
    }

    /// Advances to the first JSON array element that satisfies `matches`, which receives its index and a reader positioned at it.
    private mutating func moveToElement(where matches: (Int, Self) -> Bool) -> Bool {
        guard self.consume("["), !self.consume("]") else { return false }
        var index = 0
        repeat {
            if matches(index, self) { return true }
            index += 1
        } while self.consumeAndHashValue(computesHash: false) != nil && self.consume(",")
        return false
    }

    private func objectHasMembers(_ members: [String: String]) -> Bool {
        members.allSatisfy { name, value in
            var member = self
            return member.moveToChild(name) && member.consumeAndHashValue(computesHash: true) == XXH64.hash(value)
        }
    }

    // MARK: Hashing the value

    /// Consumes a JSON value and returns its hash, or nil if the value is invalid or incomplete.
    ///
    /// The hash ignores whitespace, escaping and the order of members. It is meaningless unless `computesHash` is true.
    private mutating func consumeAndHashValue(computesHash: Bool, depth: Int = 0) -> UInt64? {
        guard depth <= JSONScanner.maxDepth else { return nil }
        if self.consume("{") { return self.consumeAndHashObject(computesHash: computesHash, depth: depth + 1) }
        if self.consume("[") { return self.consumeAndHashArray(computesHash: computesHash, depth: depth + 1) }
        if self.tokenizer.nextByte == UInt8(ascii: "\"") {
            return self.consumeAndHashString(computesHash: computesHash)
        }
        let start = self.tokenizer.position
        // Treat a number at the end of the input as incomplete, since the body may have been truncated inside it.
        guard self.tokenizer.parseLiteral() || self.tokenizer.parseNumber(), self.tokenizer.nextByte != 0 else {
            return nil
        }
        let text = UnsafeRawBufferPointer(rebasing: self.tokenizer.bytes[start..<self.tokenizer.position])
        return computesHash ? XXH64.hash(text) : 0
    }

    private mutating func consumeAndHashString(computesHash: Bool) -> UInt64? {
        self.tokenizer.skipWhitespace()
        guard self.tokenizer.nextByte == UInt8(ascii: "\""),
            let text = self.tokenizer.parseString(unescaping: computesHash)
        else {
            return nil
        }
        return computesHash ? text.withBytes { XXH64.hash($0) } : 0
    }

    private mutating func consumeAndHashObject(computesHash: Bool, depth: Int) -> UInt64? {
        var hash = UInt64(UInt8(ascii: "{"))
        if self.consume("}") { return hash }
        repeat {
            guard let name = self.consumeAndHashString(computesHash: computesHash), self.consume(":"),
                let value = self.consumeAndHashValue(computesHash: computesHash, depth: depth)
            else { return nil }
            hash &+= HashMixer.mix(HashMixer.mix(name) ^ value)
        } while self.consume(",")
        return self.consume("}") ? hash : nil
    }

    private mutating func consumeAndHashArray(computesHash: Bool, depth: Int) -> UInt64? {
        var hash = UInt64(UInt8(ascii: "["))
        if self.consume("]") { return hash }
        repeat {
            guard let value = self.consumeAndHashValue(computesHash: computesHash, depth: depth) else { return nil }
            hash = HashMixer.mix(HashMixer.mix(hash) ^ value)
        } while self.consume(",")
        return self.consume("]") ? hash : nil
    }
}
