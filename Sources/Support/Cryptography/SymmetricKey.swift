import CNettle

/// The bytes of a secret key; never logged.
package struct SymmetricKey: Sendable, Equatable {
    let bytes: [UInt8]

    package init(data bytes: [UInt8]) {
        self.bytes = bytes
    }

    /// Compares in constant time.
    package static func == (left: SymmetricKey, right: SymmetricKey) -> Bool {
        constantTimeEqual(left.bytes, right.bytes)
    }
}

/// Compares two secrets in time that depends only on their length.
package func constantTimeEqual(_ left: [UInt8], _ right: [UInt8]) -> Bool {
    left.count == right.count && nettle_memeql_sec(left, right, left.count) != 0
}
