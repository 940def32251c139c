/// The cleartext but authenticated header of a sealed payload.
///
/// In network byte order: magic (4 bytes), version (1), kind (1), key ID (4), sender name length (1), name, epoch (8),
/// counter (8). The ciphertext and its tag (16) follow, or just the plaintext in insecure mode.
package struct SealHeader: Sendable, Equatable {
    /// The maximum header size in bytes.
    package static let maxSize = fixedSize + 255
    /// The size in bytes of the authentication tag.
    static let tagSize = 16

    private static let fixedSize = 27
    private static let magic: [UInt8] = Array("APUS".utf8)
    private static let sealedVersion: UInt8 = 1
    /// The high bit marks an unsealed payload.
    private static let insecureVersion: UInt8 = 0x81

    var kind: SealKind
    var isSealed: Bool
    /// The ID of the sealing key or, in an insecure cluster, a checksum of the context.
    var key: KeyID
    var sender: MemberIdentity
    /// The sender's sequence number for this message kind, used in the nonce and for replay detection.
    var counter: UInt64

    /// The header size for a sender with this name.
    static func size(name: String) -> Int { fixedSize + name.utf8.count }

    /// Serializes the header, reserving capacity for the payload that follows.
    func bytes(reserving payload: Int) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(Self.size(name: sender.name) + payload + Self.tagSize)
        bytes += Self.magic
        bytes.append(isSealed ? Self.sealedVersion : Self.insecureVersion)
        bytes.append(kind.rawValue)
        bytes.appendBigEndian(key.rawValue)
        bytes.append(UInt8(truncatingIfNeeded: sender.name.utf8.count))
        bytes += sender.name.utf8
        bytes.appendBigEndian(sender.epoch)
        bytes.appendBigEndian(counter)
        return bytes
    }

    /// Parses the header at the start of `bytes` and returns it with its size.
    static func parse(_ bytes: [UInt8]) throws(PacketDropReason) -> (header: SealHeader, size: Int) {
        guard bytes.starts(with: magic) else { throw .badMagic }
        guard bytes.count > fixedSize else { throw .malformed }
        let version = bytes[4]
        guard version == sealedVersion || version == insecureVersion else { throw .unsupportedVersion }
        let size = fixedSize + Int(bytes[10])
        guard let kind = SealKind(rawValue: bytes[5]), size > fixedSize, bytes.count >= size,
            let name = String(validating: bytes[11..<size - 16], as: UTF8.self)
        else { throw .malformed }
        let header = SealHeader(
            kind: kind,
            isSealed: version == sealedVersion,
            key: KeyID(rawValue: bytes.bigEndian(at: 6)),
            sender: MemberIdentity(name: name, epoch: bytes.bigEndian(at: size - 16)),
            counter: bytes.bigEndian(at: size - 8)
        )
        return (header, size)
    }
}

extension [UInt8] {
    /// Appends an integer in network order.
    mutating func appendBigEndian(_ value: some FixedWidthInteger & UnsignedInteger) {
        Swift.withUnsafeBytes(of: value.bigEndian) { append(contentsOf: $0) }
    }

    /// The integer at an offset, in network order; all its bytes must be there.
    fileprivate func bigEndian<Value: FixedWidthInteger & UnsignedInteger>(at offset: Int) -> Value {
        self[offset..<offset + MemoryLayout<Value>.size].reduce(0) { $0 << 8 | Value($1) }
    }
}
