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
    /// The byte offsets, within a connection ID, of the owning UDP socket's index and of the byte that masks it by XOR.
    package static let socketIndexOffsets = (slot: 17, mask: 1)
    /// The offsets of two bytes that every server-issued connection ID repeats, and of their copy.
    ///
    /// The BPF program that steers packets to sockets compares them to tell these IDs from client-chosen ones.
    package static let serverIssuedMarkerOffsets = (original: 2, copy: 18)

    /// The zero-padded ID, with its length in the last byte.
    private var packedBytes: (UInt64, UInt64, UInt64) = (0, 0, 0)

    /// Creates a connection ID; nil if it is longer than QUIC's limit of 20 bytes.
    package init?(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.count <= Self.size else { return nil }
        withUnsafeMutableBytes(of: &self.packedBytes) { storage in
            storage.copyMemory(from: bytes)
            storage[storage.count - 1] = UInt8(bytes.count)
        }
    }

    /// Creates a server-issued QUIC connection ID that encodes the owning socket.
    init(_ kind: Kind, encryptedBlock: [UInt8], socketIndex: Int) {
        withUnsafeMutableBytes(of: &self.packedBytes) { storage in
            storage.copyBytes(
                from: [kind.rawValue] + encryptedBlock + [
                    UInt8(socketIndex) ^ encryptedBlock[0], encryptedBlock[1], encryptedBlock[2],
                ]
            )
            storage[storage.count - 1] = UInt8(Self.size)
        }
    }

    package func withBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        withUnsafeBytes(of: self.packedBytes) { body(UnsafeRawBufferPointer(rebasing: $0[..<Int($0[$0.count - 1])])) }
    }

    /// Whether the packet is direct or relayed; nil if no Apus node issued this connection ID.
    package var kind: Kind? {
        self.withBytes { bytes in
            let (original, copy) = Self.serverIssuedMarkerOffsets
            guard bytes.count == Self.size, bytes[original] == bytes[copy], bytes[original + 1] == bytes[copy + 1]
            else {
                return nil
            }
            return Kind(rawValue: bytes[0])
        }
    }

    /// The index of the owning UDP socket among those on its port; valid only if ``kind`` is not nil.
    package var socketIndex: Int {
        self.withBytes { Int($0[Self.socketIndexOffsets.slot] ^ $0[Self.socketIndexOffsets.mask]) }
    }

    /// The AES block that holds the encrypted ``QUICSocketGroupID``; valid only if ``kind`` is not nil.
    var encryptedSocketGroupID: [UInt8] { self.withBytes { Array($0[1...16]) } }

    package static func == (one: Self, other: Self) -> Bool { one.packedBytes == other.packedBytes }

    package func hash(into hasher: inout Hasher) { withUnsafeBytes(of: self.packedBytes) { hasher.combine(bytes: $0) } }
}
