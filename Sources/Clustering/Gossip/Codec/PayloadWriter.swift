/// Builds a payload of limited size: a message that does not fit is left out as a whole.
struct PayloadWriter {
    /// The encoded payload so far, including the leading version byte.
    private(set) var bytes: [UInt8] = []
    /// The maximum payload size in bytes.
    let maxBytes: Int

    init(maxBytes: Int) {
        self.maxBytes = maxBytes
        bytes.reserveCapacity(min(max(maxBytes, 1), 1_200))
        bytes.append(GossipWireFormat.version)
    }

    var isEmpty: Bool { bytes.count == 1 }
    /// Bytes that may still be written.
    var writableBytes: Int { maxBytes - bytes.count }

    /// Begins a message and returns the offset to pass to ``endMessage(startingAt:)``.
    mutating func beginMessage(_ kind: MessageKind) -> Int {
        let mark = bytes.count
        bytes.append(kind.rawValue)
        bytes.append(0)
        return mark
    }

    /// Ends the message that starts at `startOffset`.
    ///
    /// If it exceeds the limit, removes it and returns false.
    @discardableResult
    mutating func endMessage(startingAt startOffset: Int) -> Bool {
        let length = bytes.count - startOffset - 2
        let extra = Self.varintSize(of: UInt64(length)) - 1
        guard bytes.count + extra <= maxBytes else {
            bytes.removeSubrange(startOffset...)
            return false
        }
        if extra == 0 {
            bytes[startOffset + 1] = UInt8(length)
        } else {
            var encoded: [UInt8] = []
            var rest = UInt64(length)
            while rest >= 0x80 {
                encoded.append(UInt8(truncatingIfNeeded: rest) | 0x80)
                rest &>>= 7
            }
            encoded.append(UInt8(rest))
            bytes.replaceSubrange(startOffset + 1...startOffset + 1, with: encoded)
        }
        return true
    }

    /// Appends an encoded message, including its header, and returns whether it fit.
    mutating func append(message: [UInt8]) -> Bool {
        guard message.count <= writableBytes else { return false }
        bytes.append(contentsOf: message)
        return true
    }

    /// Pads the payload to `size`, capped at the limit.
    ///
    /// Does nothing if a padding message would not fit.
    mutating func pad(to size: Int) {
        let missing = min(size, maxBytes) - bytes.count
        guard missing >= 2 else { return }
        let mark = beginMessage(.padding)
        let header = missing - 2 < 0x80 ? 2 : missing - 3 < 0x4000 ? 3 : 4
        bytes.append(contentsOf: repeatElement(0, count: max(0, missing - header)))
        endMessage(startingAt: mark)
    }

    mutating func writeByte(_ value: UInt8) {
        bytes.append(value)
    }

    mutating func writeBytes(_ value: ArraySlice<UInt8>) {
        bytes.append(contentsOf: value)
    }

    /// Appends an unsigned LEB128 integer.
    mutating func writeVarint(_ value: UInt64) {
        var rest = value
        while rest >= 0x80 {
            bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest &>>= 7
        }
        bytes.append(UInt8(truncatingIfNeeded: rest))
    }

    /// Appends a little-endian 64-bit integer.
    mutating func writeFixed64(_ value: UInt64) {
        withUnsafeBytes(of: value.littleEndian) { bytes.append(contentsOf: $0) }
    }

    /// Appends a length-prefixed UTF-8 string, truncated to `max` bytes at a character boundary.
    mutating func writeString(_ value: String, maxBytes max: Int = GossipWireFormat.maxNameLength) {
        let truncated = Self.truncate(value, toByteCount: max)
        writeVarint(UInt64(truncated.utf8.count))
        bytes.append(contentsOf: truncated.utf8)
    }

    /// The size in bytes of an integer's LEB128 encoding.
    static func varintSize(of value: UInt64) -> Int {
        value < 0x80 ? 1 : (63 - value.leadingZeroBitCount) / 7 + 1
    }

    private static func truncate(_ value: String, toByteCount max: Int) -> String {
        guard value.utf8.count > max else { return value }
        var truncated = value
        while truncated.utf8.count > max { truncated.removeLast() }
        return truncated
    }
}
