/// What a packet names its connection by: up to 20 bytes.
///
/// Those that a node issues have this layout, which all releases keep:
///
/// | bytes | hold |
/// |---|---|
/// | 0 | ``Kind``: three bits for the kind, and five for the length that follows |
/// | 1 to 16 | one AES block with the ``QUICHome`` and six random bytes |
/// | 17 | the slot, which is the socket's place among those of its port, XOR byte 1 |
/// | 18, 19 | bytes 2 and 3 again, by which the kernel tells these IDs from those that clients make up |
package struct ConnectionID: Hashable, Sendable {
    /// What a packet is whose ID has the layout above.
    package enum Kind: UInt8 {
        /// A packet of a client.
        case client = 0x33
        /// The same, which another host has received and forwards.
        case forwarded = 0x53
        /// A packet that another host is to send to its client.
        case returned = 0x73
    }

    package static let size = 20
    /// Where the slot is, and the byte that hides it.
    package static let slotPlaces = (slot: 17, mask: 1)
    /// Where two bytes are, and their copy.
    package static let checkPlaces = (original: 2, copy: 18)

    /// The bytes, zeros behind them, and their number in the last place.
    private var words: (UInt64, UInt64, UInt64) = (0, 0, 0)

    /// Nil for more bytes than an ID has.
    package init?(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.count <= Self.size else { return nil }
        withUnsafeMutableBytes(of: &self.words) { own in
            own.copyMemory(from: bytes)
            own[own.count - 1] = UInt8(bytes.count)
        }
    }

    /// An ID of the layout above.
    init(_ kind: Kind, block: [UInt8], slot: Int) {
        withUnsafeMutableBytes(of: &self.words) { own in
            own.copyBytes(from: [kind.rawValue] + block + [UInt8(slot) ^ block[0], block[1], block[2]])
            own[own.count - 1] = UInt8(Self.size)
        }
    }

    package func withBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        withUnsafeBytes(of: self.words) { body(UnsafeRawBufferPointer(rebasing: $0[..<Int($0[$0.count - 1])])) }
    }

    /// Nil for an ID of another layout.
    package var kind: Kind? {
        self.withBytes { bytes in
            let (original, copy) = Self.checkPlaces
            guard bytes.count == Self.size, bytes[original] == bytes[copy], bytes[original + 1] == bytes[copy + 1]
            else {
                return nil
            }
            return Kind(rawValue: bytes[0])
        }
    }

    /// Only of an ID that has a ``kind``.
    package var slot: Int { self.withBytes { Int($0[Self.slotPlaces.slot] ^ $0[Self.slotPlaces.mask]) } }

    /// Only of an ID that has a ``kind``.
    var block: [UInt8] { self.withBytes { Array($0[1...16]) } }

    package static func == (one: Self, other: Self) -> Bool { one.words == other.words }

    package func hash(into hasher: inout Hasher) { withUnsafeBytes(of: self.words) { hasher.combine(bytes: $0) } }
}
