/// The cleartext but authenticated header of a sealed payload.
///
/// In network byte order: magic (4 bytes), version (1), kind (1), key ID (4), sender name length (1), name, epoch (8),
/// counter (8). The ciphertext and its tag (16) follow, or just the plaintext in insecure mode.
package struct SealedMessageHeader: Sendable, Equatable {
    /// The maximum header size in bytes.
    package static let maxSize = fixedSize + 255
    /// The size in bytes of the authentication tag.
    static let tagSize = 16

    private static let fixedSize = 27
    private static let magic: [UInt8] = Array("APUS".utf8)
    private static let encryptedVersionByte: UInt8 = 1
    /// The version byte of an unencrypted packet, marked by its high bit.
    private static let unencryptedVersionByte: UInt8 = 0x81

    var kind: SealedMessageKind
    var isSealed: Bool
    /// The ID of the encryption key or, in an unencrypted cluster, a checksum of the associated data (``PacketAEADContext``).
    var keyID: ClusterKeyID
    var sender: MemberIdentity
    /// The sender's sequence number for this message kind, used in the nonce and for replay detection.
    var nonceCounter: UInt64

    /// Returns the size in bytes of a packet header, which contains the sender's node name.
    static func size(senderName: String) -> Int { fixedSize + senderName.utf8.count }

    /// Serializes the header, reserving capacity for the payload that follows.
    func serialized(reservingPayloadBytes payloadSize: Int) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(Self.size(senderName: sender.name) + payloadSize + Self.tagSize)
        bytes += Self.magic
        bytes.append(isSealed ? Self.encryptedVersionByte : Self.unencryptedVersionByte)
        bytes.append(kind.rawValue)
        bytes.appendBigEndian(keyID.rawValue)
        bytes.append(UInt8(truncatingIfNeeded: sender.name.utf8.count))
        bytes += sender.name.utf8
        bytes.appendBigEndian(sender.epoch)
        bytes.appendBigEndian(nonceCounter)
        return bytes
    }

    /// Parses the header at the start of `bytes` and returns it with its size.
    static func parse(_ bytes: [UInt8]) throws(PacketDropReason) -> (header: SealedMessageHeader, size: Int) {
        guard bytes.starts(with: magic) else { throw .badMagic }
        guard bytes.count > fixedSize else { throw .malformed }
        let version = bytes[4]
        guard version == encryptedVersionByte || version == unencryptedVersionByte else { throw .unsupportedVersion }
        let size = fixedSize + Int(bytes[10])
        guard let kind = SealedMessageKind(rawValue: bytes[5]), size > fixedSize, bytes.count >= size else {
            throw .malformed
        }
        // Decoding changes invalid UTF-8, and is much faster than `String(validating:as:)`.
        let name: String = String(decoding: bytes[11..<size - 16], as: UTF8.self)
        guard name.utf8.elementsEqual(bytes[11..<size - 16]) else { throw .malformed }
        let header = SealedMessageHeader(
            kind: kind,
            isSealed: version == encryptedVersionByte,
            keyID: ClusterKeyID(rawValue: bytes.bigEndian(at: 6)),
            sender: MemberIdentity(name: name, epoch: bytes.bigEndian(at: size - 16)),
            nonceCounter: bytes.bigEndian(at: size - 8)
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
