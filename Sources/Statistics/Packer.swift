/// A value that a ``Packer`` writes and reads.
package protocol Packable {
    /// An empty one, to be read into.
    init()

    /// Hands all that it has to the packer, always in the same order; what a later release adds comes last.
    mutating func pack(_ packer: inout Packer)
}

/// Turns values into bytes, and bytes into values, by one description for both.
///
/// Lists are made of records that begin with their length. So a reader skips what a later release has added to a record, and finds
/// its own defaults where an earlier one wrote less. It never traps, and allocates no more than the bytes can hold.
@usableFromInline
package struct Packer: Sendable {
    /// What was written so far, or what is read.
    package private(set) var bytes: [UInt8]
    /// Whether values are read; else they are written.
    package let isReading: Bool
    /// Whether the bytes read made no sense.
    package private(set) var isBroken = false
    /// Where reading goes on.
    private(set) var position: Int
    /// Where the record ends that is being read.
    private var end: Int

    init(_ bytes: [UInt8], isReading: Bool, position: Int = 0) {
        self.position = position
        self.bytes = bytes
        self.isReading = isReading
        end = bytes.count
    }

    package static func bytes(_ value: some Packable) -> [UInt8] {
        var (value, packer) = (value, Packer([], isReading: false))
        value.pack(&packer)
        return packer.bytes
    }

    /// The value that bytes stand for; nil when they make no sense.
    package static func value<Value: Packable>(_ type: Value.Type, in bytes: [UInt8]) -> Value? {
        var value = Value()
        return read(bytes, into: &value) ? value : nil
    }

    /// Reads bytes into a value that is there.
    ///
    /// - Returns: Whether they make sense.
    static func read(_ bytes: [UInt8], into value: inout some Packable) -> Bool {
        var packer = Packer(bytes, isReading: true)
        value.pack(&packer)
        return !packer.isBroken
    }

    /// Notes that the bytes make no sense; all that is still to be read stays as it is.
    package mutating func fail() {
        isBroken = true
        position = end
    }

    /// A whole number: 7 bits a byte, the lowest first.
    ///
    /// It is inlined, since the generic conversions cost more than all the rest.
    @inlinable
    package mutating func number<Number: FixedWidthInteger>(_ value: inout Number) {
        if let read = wideNumber(UInt64(clamping: value)) { value = Number(clamping: read) }
    }

    /// Writes a number, or returns the one that it reads.
    @usableFromInline
    mutating func wideNumber(_ written: UInt64) -> UInt64? {
        guard isReading else {
            var rest = written
            while rest >= 0x80 {
                bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
                rest >>= 7
            }
            bytes.append(UInt8(truncatingIfNeeded: rest))
            return nil
        }
        guard position < end else { return nil }
        var (result, shift): (UInt64, UInt64) = (0, 0)
        while position < end, shift < 64 {
            let byte = bytes[position]
            position += 1
            result |= UInt64(byte & 0x7F) << shift
            if byte < 0x80 { return result }
            shift += 7
        }
        fail()
        return nil
    }

    /// A whole number that may be missing; 0 is.
    package mutating func number(_ value: inout Int?) {
        var number = value ?? 0
        self.number(&number)
        value = number == 0 ? nil : number
    }

    package mutating func flag(_ value: inout Bool) {
        var number: UInt8 = value ? 1 : 0
        self.number(&number)
        value = number != 0
    }

    /// A text; what is no UTF-8 in it is replaced.
    package mutating func text(_ value: inout String) {
        var length = value.utf8.count
        guard isReading else {
            number(&length)
            bytes.append(contentsOf: value.utf8)
            return
        }
        guard position < end else { return }
        number(&length)
        guard length <= end - position else { return fail() }
        value = String(decoding: bytes[position..<position + length], as: UTF8.self)
        position += length
    }

    /// Bytes of any kind.
    package mutating func data(_ value: inout [UInt8]) {
        var length = value.count
        guard isReading else {
            number(&length)
            bytes.append(contentsOf: value)
            return
        }
        guard position < end else { return }
        number(&length)
        guard length <= end - position else { return fail() }
        value = Array(bytes[position..<position + length])
        position += length
    }

    package mutating func texts(_ values: inout [String]) {
        var records = values.map { PackedText(text: $0) }
        list(&records)
        values = records.map(\.text)
    }

    /// A text that may be missing; an empty one is.
    package mutating func text(_ value: inout String?) {
        var text = value ?? ""
        self.text(&text)
        value = text.isEmpty ? nil : text
    }

    /// A value by its name; one that only a later release knows is read as `unknown`.
    package mutating func name<Value: RawRepresentable<String>>(_ value: inout Value, unknown: Value) {
        var name = value.rawValue
        text(&name)
        value = Value(rawValue: name) ?? unknown
    }

    /// A value that may be missing.
    package mutating func optional<Value: Packable>(_ value: inout Value?) {
        var list = value.map { [$0] } ?? []
        self.list(&list)
        value = list.first
    }

    /// Records of one kind.
    package mutating func list<Element: Packable>(_ list: inout [Element]) {
        var count = list.count
        guard isReading else {
            number(&count)
            for index in list.indices { record { list[index].pack(&$0) } }
            return
        }
        guard position < end else { return }
        number(&count)
        guard count <= (end - position) / Self.lengthSize else { return fail() }
        list = []
        list.reserveCapacity(count)
        for _ in 0..<count where !isBroken {
            var element = Element()
            record { element.pack(&$0) }
            list.append(element)
        }
    }

    /// Bytes of a record's length.
    private static let lengthSize = 4

    /// Something that begins with its length.
    private mutating func record(_ body: (inout Packer) -> Void) {
        guard isReading else {
            let mark = bytes.count
            bytes.append(contentsOf: repeatElement(0, count: Self.lengthSize))
            body(&self)
            let length = bytes.count - mark - Self.lengthSize
            for index in 0..<Self.lengthSize { bytes[mark + index] = UInt8(truncatingIfNeeded: length >> (8 * index)) }
            return
        }
        guard end - position >= Self.lengthSize else { return fail() }
        let length = (0..<Self.lengthSize).reduce(0) { $0 | Int(bytes[position + $1]) << (8 * $1) }
        position += Self.lengthSize
        guard length <= end - position else { return fail() }
        let outerEnd = end
        end = position + length
        body(&self)
        position = end
        end = outerEnd
        if isBroken { position = end }
    }
}

/// An element of a list of texts.
private struct PackedText: Packable {
    var text = ""

    mutating func pack(_ packer: inout Packer) { packer.text(&text) }
}

/// A question or an answer that has nothing to say.
package struct NoContent: Packable, Sendable {
    package init() {}

    package mutating func pack(_ packer: inout Packer) {}
}
