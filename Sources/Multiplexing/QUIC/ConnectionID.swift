/// A QUIC connection ID of up to 20 bytes.
///
/// IDs issued by a node use this layout, which is stable across releases:
///
/// | bytes | content |
/// |---|---|
/// | 0 | ``Kind``: three bits for the kind and five for the remaining length |
/// | 1 to 16 | one AES block with the ``QUICSocketGroupID`` and six random bytes |
/// | 17 | the slot (the socket's index among those on its port), XOR byte 1 |
/// | 18, 19 | a copy of bytes 2 and 3, which lets the kernel tell these IDs from client-chosen ones |
package struct ConnectionID: Hashable, Sendable {
    /// Whether a packet comes directly from a client or is relayed between hosts, as encoded in its connection ID.
    package enum Kind: UInt8 {
        /// A packet sent directly by a client.
        case client = 0x33
        /// A client packet relayed by another host.
        case forwarded = 0x53
        /// A server packet relayed back to the host that the client reached, which sends it on to the client.
        case returned = 0x73
    }

    package static let size = 20
    /// The offsets in a connection ID of the socket index byte and of the byte that it is XORed with.
    package static let socketSlotOffsets = (slot: 17, mask: 1)
    /// The offsets of two bytes and of their copy, by which the kernel recognizes a connection ID that a node issued.
    package static let checkByteOffsets = (original: 2, copy: 18)

    /// The zero-padded ID, with its length in the last byte.
    private var words: (UInt64, UInt64, UInt64) = (0, 0, 0)

    /// Returns nil if `bytes` is longer than 20.
    package init?(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.count <= Self.size else { return nil }
        withUnsafeMutableBytes(of: &self.words) { storage in
            storage.copyMemory(from: bytes)
            storage[storage.count - 1] = UInt8(bytes.count)
        }
    }

    /// Creates an ID in the node-issued layout.
    init(_ kind: Kind, encryptedBlock: [UInt8], socketSlot: Int) {
        withUnsafeMutableBytes(of: &self.words) { storage in
            storage.copyBytes(
                from: [kind.rawValue] + encryptedBlock + [
                    UInt8(socketSlot) ^ encryptedBlock[0], encryptedBlock[1], encryptedBlock[2],
                ]
            )
            storage[storage.count - 1] = UInt8(Self.size)
        }
    }

    package func withBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        withUnsafeBytes(of: self.words) { body(UnsafeRawBufferPointer(rebasing: $0[..<Int($0[$0.count - 1])])) }
    }

    /// The packet kind; nil if the ID was not issued by a node.
    package var kind: Kind? {
        self.withBytes { bytes in
            let (original, copy) = Self.checkByteOffsets
            guard bytes.count == Self.size, bytes[original] == bytes[copy], bytes[original + 1] == bytes[copy + 1]
            else {
                return nil
            }
            return Kind(rawValue: bytes[0])
        }
    }

    /// The socket index; valid only if ``kind`` is not nil.
    package var socketSlot: Int {
        self.withBytes { Int($0[Self.socketSlotOffsets.slot] ^ $0[Self.socketSlotOffsets.mask]) }
    }

    /// The encrypted block; valid only if ``kind`` is not nil.
    var encryptedBlock: [UInt8] { self.withBytes { Array($0[1...16]) } }

    package static func == (one: Self, other: Self) -> Bool { one.words == other.words }

    package func hash(into hasher: inout Hasher) { withUnsafeBytes(of: self.words) { hasher.combine(bytes: $0) } }
}
