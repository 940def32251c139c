/// Protocol Buffers encoding.
///
/// Field numbers must be below 16 unless stated otherwise.
extension [UInt8] {
    /// Appends a varint.
    mutating func append(varint number: UInt64) {
        var remainingBytes = number
        while remainingBytes >= 0x80 {
            self.append(UInt8(truncatingIfNeeded: remainingBytes) | 0x80)
            remainingBytes >>= 7
        }
        self.append(UInt8(truncatingIfNeeded: remainingBytes))
    }

    mutating func append(field: Int, _ number: Int) {
        self.append(UInt8(field << 3))
        self.append(varint: UInt64(bitPattern: Int64(number)))
    }

    /// Appends a fixed64 field.
    mutating func append(field: Int, fixed64 number: UInt64) {
        self.append(UInt8(field << 3 | 1))
        Swift.withUnsafeBytes(of: number.littleEndian) { self.append(contentsOf: $0) }
    }

    /// Appends a fixed32 field, with any field number.
    mutating func append(field: Int, fixed32 number: UInt32) {
        self.append(varint: UInt64(field << 3 | 5))
        Swift.withUnsafeBytes(of: number.littleEndian) { self.append(contentsOf: $0) }
    }

    /// Appends the tag and length of a length-delimited field.
    mutating func append(field: Int, length: Int) {
        self.append(UInt8(field << 3 | 2))
        self.append(varint: UInt64(length))
    }

    /// Appends a length-delimited Protocol Buffers field.
    mutating func append(field: Int, _ bytes: UnsafeRawBufferPointer) {
        self.append(field: field, length: bytes.count)
        self.append(contentsOf: bytes)
    }

    mutating func append(field: Int, message: [UInt8]) {
        self.append(field: field, length: message.count)
        self.append(contentsOf: message)
    }

    /// Appends an OTLP string attribute.
    mutating func append(field: Int, attribute name: UnsafeRawBufferPointer, _ text: UnsafeRawBufferPointer) {
        let value = Self.encodedSize(ofField: text.count)
        self.append(field: field, length: Self.encodedSize(ofField: name.count) + Self.encodedSize(ofField: value))
        self.append(field: 1, name)
        self.append(field: 2, length: value)
        self.append(field: 1, text)
    }

    /// Returns the encoded size of a length-delimited field with `content` bytes.
    static func encodedSize(ofField content: Int) -> Int {
        var size = 2 + content
        var remainingBytes = content >> 7
        while remainingBytes > 0 {
            size += 1
            remainingBytes >>= 7
        }
        return size
    }
}

/// Decodes Protocol Buffers fields.
struct ProtobufReader {
    enum Value: Equatable {
        case number(UInt64)
        case bytes(ArraySlice<UInt8>)
    }

    private var remainingBytes: ArraySlice<UInt8>

    init(_ bytes: ArraySlice<UInt8>) { self.remainingBytes = bytes }

    /// Returns the next field, or nil at the end or on malformed input.
    mutating func next() -> (field: Int, value: Value)? {
        guard let tag = self.readVarint(), let field = Int(exactly: tag >> 3) else { return nil }
        switch tag & 7 {
        case 0: return self.readVarint().map { (field, .number($0)) }
        case 1: return self.take(8).map { (field, .number(Self.decodeFixedWidth($0))) }
        case 2:
            guard let length = self.readVarint(), let bytes = Int(exactly: length).flatMap({ self.take($0) }) else {
                return nil
            }
            return (field, .bytes(bytes))
        case 5: return self.take(4).map { (field, .number(Self.decodeFixedWidth($0))) }
        default: return nil
        }
    }

    private mutating func readVarint() -> UInt64? {
        var number: UInt64 = 0
        for shift in stride(from: UInt64(0), to: 64, by: 7) {
            guard let byte = self.remainingBytes.popFirst() else { return nil }
            number |= UInt64(byte & 0x7F) << shift
            if byte < 0x80 { return number }
        }
        return nil
    }

    private mutating func take(_ count: Int) -> ArraySlice<UInt8>? {
        guard count <= self.remainingBytes.count else { return nil }
        defer { self.remainingBytes = self.remainingBytes.dropFirst(count) }
        return self.remainingBytes.prefix(count)
    }

    private static func decodeFixedWidth(_ bytes: ArraySlice<UInt8>) -> UInt64 {
        bytes.reversed().reduce(0) { $0 << 8 | UInt64($1) }
    }
}
