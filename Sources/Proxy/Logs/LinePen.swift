import NIOCore

/// Writes short pieces one after another into memory that has room for all of them.
///
/// So the buffer's capacity is checked once for all numbers of a line.
struct LinePen {
    private let start: UnsafeMutableRawPointer
    private var end: UnsafeMutableRawPointer

    init(_ start: UnsafeMutableRawPointer) {
        self.start = start
        self.end = start
    }

    var count: Int { self.end - self.start }

    mutating func write(_ text: StaticString) {
        self.end.copyMemory(from: text.utf8Start, byteCount: text.utf8CodeUnitCount)
        self.end += text.utf8CodeUnitCount
    }

    /// Writes a number, of 20 digits at most.
    mutating func write(_ number: UInt64) {
        var length = 1
        var rest = number
        while rest >= 10 {
            rest /= 10
            length += 1
        }
        rest = number
        for offset in stride(from: length - 1, through: 0, by: -1) {
            let (quotient, digit) = rest.quotientAndRemainder(dividingBy: 10)
            let character = UInt8(ascii: "0") + UInt8(truncatingIfNeeded: digit)
            self.end.storeBytes(of: character, toByteOffset: offset, as: UInt8.self)
            rest = quotient
        }
        self.end += length
    }

    /// Writes nanoseconds as milliseconds with three decimals, of 18 bytes at most.
    mutating func write(milliseconds nanoseconds: UInt64) {
        let microseconds = nanoseconds / 1_000
        self.write(microseconds / 1_000)
        let fraction = microseconds % 1_000
        self.write(fraction < 10 ? ".00" : fraction < 100 ? ".0" : ".")
        self.write(fraction)
    }
}

extension ByteBuffer {
    /// Writes pieces of `room` bytes at most.
    @inline(__always)
    mutating func write(room: Int, _ body: (inout LinePen) -> Void) {
        self.writeWithUnsafeMutableBytes(minimumWritableBytes: room) { place in
            guard let start = place.baseAddress else { return 0 }
            var pen = LinePen(start)
            body(&pen)
            assert(pen.count <= room)
            return pen.count
        }
    }

    /// Appends text for the inside of a JSON string.
    ///
    /// Bytes beyond ASCII, which may be no UTF-8, are written as U+00xx, and so are control characters.
    mutating func writeEscaped(_ text: UnsafeRawBufferPointer) {
        var rest = text
        while true {
            let plain = rest.plainPrefix
            self.writeBytes(UnsafeRawBufferPointer(rebasing: rest[..<plain]))
            guard plain < rest.count else { return }
            self.writeBytes(EscapedByte.json(rest[plain]))
            rest = UnsafeRawBufferPointer(rebasing: rest[(plain + 1)...])
        }
    }

    mutating func writeEscaped(_ text: String) {
        var text = text
        text.withUTF8 { self.writeEscaped(UnsafeRawBufferPointer($0)) }
    }
}

/// Escapes for bytes that cannot be written to a line as they are.
enum EscapedByte {
    /// As JSON has it.
    static func json(_ byte: UInt8) -> [UInt8] {
        if byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "\\") { return [UInt8(ascii: "\\"), byte] }
        return Array("\\u00".utf8) + self.digits(byte)
    }

    /// As Apache and nginx have it in their logs.
    static func text(_ byte: UInt8) -> [UInt8] { Array("\\x".utf8) + self.digits(byte) }

    private static func digits(_ byte: UInt8) -> [UInt8] {
        [byte >> 4, byte & 0xF].map { $0 < 10 ? UInt8(ascii: "0") + $0 : UInt8(ascii: "a") + $0 - 10 }
    }
}

extension UnsafeRawBufferPointer {
    /// How many bytes at the beginning need no escape in a string of JSON: printable ASCII but quotes and backslashes.
    var plainPrefix: Int {
        var offset = 0
        // Eight bytes at a time. A plain byte may be taken for a special one here, which only costs a closer look; no special one
        // is missed.
        while offset + 8 <= self.count {
            let word = self.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
            guard !Self.hasSpecial(word) else { break }
            offset += 8
        }
        while offset < self.count, Self.isPlain(self[offset]) { offset += 1 }
        return offset
    }

    private static func isPlain(_ byte: UInt8) -> Bool {
        byte >= 0x20 && byte < 0x7F && byte != UInt8(ascii: "\"") && byte != UInt8(ascii: "\\")
    }

    @inline(__always)
    private static func hasSpecial(_ word: UInt64) -> Bool {
        let ones: UInt64 = 0x0101_0101_0101_0101
        let quote = word ^ (ones &* UInt64(UInt8(ascii: "\"")))
        let backslash = word ^ (ones &* UInt64(UInt8(ascii: "\\")))
        let delete = word ^ (ones &* 0x7F)
        let found =
            word | ((word &- ones &* 0x20) & ~word) | ((quote &- ones) & ~quote)
            | ((backslash &- ones) & ~backslash) | ((delete &- ones) & ~delete)
        return found & (ones &* 0x80) != 0
    }
}
