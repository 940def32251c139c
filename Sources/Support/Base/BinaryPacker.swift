/// A value that a ``BinaryPacker`` writes and reads.
package protocol BinaryPackable {
    /// Creates an empty value to decode into.
    init()

    /// Passes all fields to the packer in a fixed order.
    ///
    /// New fields must be appended.
    mutating func pack(_ packer: inout BinaryPacker)
}

/// A binary codec that uses one `pack` method for both encoding and decoding.
///
/// List elements are length-prefixed, so a reader skips fields added by a later release and keeps defaults for those
/// that an earlier one omitted. Decoding never traps, and its allocations are bounded by the input size.
@usableFromInline
package struct BinaryPacker: Sendable {
    /// The bytes encoded so far or, when decoding, the input.
    package private(set) var bytes: [UInt8]
    /// Whether the packer decodes rather than encodes.
    @usableFromInline package let isDecoding: Bool
    /// Whether the input was invalid.
    package private(set) var isMalformed = false
    /// The offset of the next byte to read.
    package private(set) var readOffset: Int
    /// The end offset of the record being read.
    private var recordEndOffset: Int

    package init(_ bytes: [UInt8], isDecoding: Bool, readOffset: Int = 0) {
        self.readOffset = readOffset
        self.bytes = bytes
        self.isDecoding = isDecoding
        recordEndOffset = bytes.count
    }

    package static func encode(_ value: some BinaryPackable) -> [UInt8] {
        var (value, packer) = (value, BinaryPacker([], isDecoding: false))
        value.pack(&packer)
        return packer.bytes
    }

    /// Decodes a value; returns nil if the bytes are malformed.
    package static func decode<Value: BinaryPackable>(_ type: Value.Type, in bytes: [UInt8]) -> Value? {
        var value = Value()
        return read(bytes, into: &value) ? value : nil
    }

    /// Decodes into an existing value.
    ///
    /// - Returns: Whether the bytes were valid.
    package static func read(_ bytes: [UInt8], into value: inout some BinaryPackable) -> Bool {
        var packer = BinaryPacker(bytes, isDecoding: true)
        value.pack(&packer)
        return !packer.isMalformed
    }

    /// Marks the input as malformed.
    ///
    /// Remaining fields keep their values.
    package mutating func markMalformed() {
        isMalformed = true
        readOffset = recordEndOffset
    }

    /// Packs an integer as a little-endian base-128 varint.
    ///
    /// Inlined because the generic conversions would dominate the cost.
    @inlinable
    package mutating func packInteger<Number: FixedWidthInteger>(_ value: inout Number) {
        if let read = packVarint(UInt64(clamping: value)) { value = Number(clamping: read) }
    }

    /// Encodes `valueToEncode` as a varint or, when decoding, returns the next varint.
    @usableFromInline
    mutating func packVarint(_ valueToEncode: UInt64) -> UInt64? {
        guard isDecoding else {
            var rest = valueToEncode
            while rest >= 0x80 {
                bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
                rest >>= 7
            }
            bytes.append(UInt8(truncatingIfNeeded: rest))
            return nil
        }
        guard readOffset < recordEndOffset else { return nil }
        var (result, shift): (UInt64, UInt64) = (0, 0)
        while readOffset < recordEndOffset, shift < 64 {
            let byte = bytes[readOffset]
            readOffset += 1
            result |= UInt64(byte & 0x7F) << shift
            if byte < 0x80 { return result }
            shift += 7
        }
        markMalformed()
        return nil
    }

    /// Encodes or decodes an optional integer; nil is encoded as 0, so 0 decodes as nil.
    package mutating func packInteger(_ value: inout Int?) {
        var number = value ?? 0
        self.packInteger(&number)
        value = number == 0 ? nil : number
    }

    package mutating func packBool(_ value: inout Bool) {
        var number: UInt8 = value ? 1 : 0
        self.packInteger(&number)
        value = number != 0
    }

    /// Encodes or decodes a string.
    ///
    /// Invalid UTF-8 is replaced when decoding.
    @usableFromInline
    package mutating func packString(_ value: inout String) {
        var length = value.utf8.count
        guard isDecoding else {
            packInteger(&length)
            bytes.append(contentsOf: value.utf8)
            return
        }
        guard readOffset < recordEndOffset else { return }
        packInteger(&length)
        guard length <= recordEndOffset - readOffset else { return markMalformed() }
        value = String(decoding: bytes[readOffset..<readOffset + length], as: UTF8.self)
        readOffset += length
    }

    /// Encodes or decodes a byte array.
    package mutating func packBytes(_ value: inout [UInt8]) {
        var length = value.count
        guard isDecoding else {
            packInteger(&length)
            bytes.append(contentsOf: value)
            return
        }
        guard readOffset < recordEndOffset else { return }
        packInteger(&length)
        guard length <= recordEndOffset - readOffset else { return markMalformed() }
        value = Array(bytes[readOffset..<readOffset + length])
        readOffset += length
    }

    package mutating func packStrings(_ values: inout [String]) {
        var records = values.map { BinaryPackableString(text: $0) }
        packList(&records)
        values = records.map(\.text)
    }

    /// Encodes or decodes an optional string.
    ///
    /// An empty string decodes as nil.
    package mutating func packString(_ value: inout String?) {
        var text = value ?? ""
        self.packString(&text)
        value = text.isEmpty ? nil : text
    }

    /// Packs an enum by its raw value.
    ///
    /// Unrecognized values decode as `fallback`.
    @inlinable
    package mutating func packEnum<Value: RawRepresentable<String>>(_ value: inout Value, fallback: Value) {
        var name = value.rawValue
        packString(&name)
        if isDecoding { value = Value(rawValue: name) ?? fallback }
    }

    /// Encodes or decodes an optional value as a list of at most one element.
    package mutating func packOptional<Value: BinaryPackable>(_ value: inout Value?) {
        // Most values are nil, and a generic array costs several runtime metadata lookups even when it is empty.
        if !isDecoding, value == nil { return bytes.append(0) }
        var list = value.map { [$0] } ?? []
        self.packList(&list)
        value = list.first
    }

    /// Packs an array of length-prefixed records.
    package mutating func packList<Element: BinaryPackable>(_ list: inout [Element]) {
        var count = list.count
        guard isDecoding else {
            packInteger(&count)
            // Packing an element in place would copy the whole array, which the caller of `encode` still holds.
            for var element in list { packRecord { element.pack(&$0) } }
            return
        }
        guard readOffset < recordEndOffset else { return }
        packInteger(&count)
        guard count <= (recordEndOffset - readOffset) / Self.lengthPrefixBytes else { return markMalformed() }
        list = []
        list.reserveCapacity(count)
        for _ in 0..<count where !isMalformed {
            var element = Element()
            packRecord { element.pack(&$0) }
            list.append(element)
        }
    }

    /// The size of a record's length prefix in bytes.
    private static let lengthPrefixBytes = 4

    /// Encodes or decodes one length-prefixed record, whose fields `body` passes to the packer.
    private mutating func packRecord(_ body: (inout BinaryPacker) -> Void) {
        guard isDecoding else {
            let mark = bytes.count
            bytes.append(contentsOf: repeatElement(0, count: Self.lengthPrefixBytes))
            body(&self)
            let length = bytes.count - mark - Self.lengthPrefixBytes
            for index in 0..<Self.lengthPrefixBytes {
                bytes[mark + index] = UInt8(truncatingIfNeeded: length >> (8 * index))
            }
            return
        }
        guard recordEndOffset - readOffset >= Self.lengthPrefixBytes else { return markMalformed() }
        let length = (0..<Self.lengthPrefixBytes).reduce(0) { $0 | Int(bytes[readOffset + $1]) << (8 * $1) }
        readOffset += Self.lengthPrefixBytes
        guard length <= recordEndOffset - readOffset else { return markMalformed() }
        let outerEnd = recordEndOffset
        recordEndOffset = readOffset + length
        body(&self)
        readOffset = recordEndOffset
        recordEndOffset = outerEnd
        if isMalformed { readOffset = recordEndOffset }
    }
}

/// Wraps a string as a list element.
private struct BinaryPackableString: BinaryPackable {
    var text = ""

    mutating func pack(_ packer: inout BinaryPacker) { packer.packString(&text) }
}

/// The payload of a cluster request or response that carries no data.
package struct EmptyPayload: BinaryPackable, Sendable {
    package init() {}

    package mutating func pack(_ packer: inout BinaryPacker) {}
}
