/// Parses a payload; never traps, and allocates no more than the payload's length.
///
/// An invalid body makes only its own message unreadable: the next message begins where the length says.
struct PayloadReader {
    private let bytes: [UInt8]
    private var position = 1
    /// The end offset of the current message.
    private var messageEnd = 1
    /// The start offset of the current message's body.
    private var messageBodyStart = 1
    /// Whether a message claims to be longer than the payload: nothing after it can be read.
    private(set) var isTruncated = false

    /// Creates a reader, or returns nil if the payload is empty or has an unsupported version.
    init?(_ payload: [UInt8]) {
        guard let version = payload.first, version == GossipWireFormat.version else { return nil }
        bytes = payload
    }

    /// The number of unread bytes in the current message.
    var remainingByteCount: Int { messageEnd - position }
    /// The current message's entire body, regardless of the read position.
    var currentMessageBody: [UInt8] { Array(bytes[messageBodyStart..<messageEnd]) }

    /// Skips to the next message and returns its raw kind, which may be unknown, or nil at the end.
    mutating func nextMessageKind() -> UInt8? {
        position = messageEnd
        messageEnd = bytes.count
        guard position < messageEnd else { return nil }
        let kind = bytes[position]
        position += 1
        guard let length = readVarint(), length <= UInt64(messageEnd - position) else {
            isTruncated = true
            position = bytes.count
            return nil
        }
        messageEnd = position + Int(length)
        messageBodyStart = position
        return kind
    }

    mutating func readByte() -> UInt8? {
        guard position < messageEnd else { return nil }
        defer { position += 1 }
        return bytes[position]
    }

    /// Reads an unsigned LEB128 integer of at most 64 bits.
    mutating func readVarint() -> UInt64? {
        var result: UInt64 = 0
        var shift: UInt64 = 0
        while position < messageEnd {
            let byte = bytes[position]
            position += 1
            let bits = UInt64(byte & 0x7F)
            // The tenth byte of a 64-bit varint may only contribute one bit.
            guard shift < 63 || (shift == 63 && bits <= 1) else { return nil }
            result |= bits &<< shift
            if byte < 0x80 { return result }
            shift += 7
        }
        return nil
    }

    /// Reads a varint no greater than `max`.
    mutating func readVarint(max: UInt64) -> UInt64? {
        guard let value = readVarint(), value <= max else { return nil }
        return value
    }

    /// Reads a varint of at most 32 bits.
    mutating func readVarint32() -> UInt32? {
        readVarint(max: UInt64(UInt32.max)).map { UInt32(truncatingIfNeeded: $0) }
    }

    /// Reads an entry count, or returns nil if that many entries of at least `minEntrySize` bytes cannot fit in the message.
    mutating func readEntryCount(minEntrySize: Int) -> Int? {
        guard let value = readVarint(), value <= UInt64(remainingByteCount / max(1, minEntrySize)) else { return nil }
        return Int(value)
    }

    /// Reads a little-endian 64-bit integer.
    mutating func readFixed64() -> UInt64? {
        guard messageEnd - position >= 8 else { return nil }
        let value = bytes.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: position, as: UInt64.self) }
        position += 8
        return UInt64(littleEndian: value)
    }

    /// Reads a string, or returns nil if it exceeds `maxBytes` bytes, is truncated or is not UTF-8.
    mutating func readString(maxBytes: Int = GossipWireFormat.maxNameLength) -> String? {
        guard let length = readVarint(), length <= UInt64(maxBytes), length <= UInt64(remainingByteCount) else {
            return nil
        }
        let start = position
        position += Int(length)
        return String(validating: bytes[start..<position], as: UTF8.self)
    }

    /// Reads `count` raw bytes.
    mutating func readBytes(_ count: Int) -> ArraySlice<UInt8>? {
        guard count >= 0, count <= remainingByteCount else { return nil }
        defer { position += count }
        return bytes[position..<position + count]
    }
}
