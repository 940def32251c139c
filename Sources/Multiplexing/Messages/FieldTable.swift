import CNGHTTP2
import HTTPWire

/// Fields in the form in which the library takes them: it copies them and writes their names in lower case.
///
/// Its memory is reused for one section after the other.
final class FieldTable {
    private(set) var fields: UnsafeMutablePointer<nghttp2_nv>
    private var capacity = 64
    private(set) var count = 0

    init() { self.fields = .allocate(capacity: self.capacity) }

    deinit { self.fields.deallocate() }

    /// Entries before the fields, which are filled later.
    private var reserved = 0

    /// Empties the table and reserves some entries at its beginning, which are filled later.
    func clear(keeping places: Int = 0) {
        self.reserved = places
        self.count = places
    }

    /// Appends a field; a secret one is not put into the compression table, since the sizes of other messages could reveal it
    /// (RFC 7541 section 7.1).
    func add(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, isSecret: Bool = false) {
        if self.count == self.capacity { self.grow() }
        self.set(self.count, name, value, isSecret: isSecret)
        self.count += 1
    }

    /// Fills an entry at the beginning.
    func set(_ place: Int, _ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, isSecret: Bool = false) {
        let flags = isSecret ? NGHTTP2_NV_FLAG_NO_INDEX.rawValue : NGHTTP2_NV_FLAG_NONE.rawValue
        self.fields[place] = nghttp2_nv(
            name: Self.bytes(name),
            value: Self.bytes(value),
            namelen: name.count,
            valuelen: value.count,
            flags: UInt8(flags)
        )
    }

    /// Appends the field of a line without its CRLF; false when the line is no field.
    func add(line: UnsafeRawBufferPointer) -> Bool {
        guard let field = WrittenField(line) else { return false }
        self.add(field.name, field.value)
        return true
    }

    /// Keeps the fields of these names, which are in lower case, out of the compression table.
    func protect(_ names: [[UInt8]]) {
        guard !names.isEmpty else { return }
        for place in self.reserved..<self.count {
            let text = UnsafeRawBufferPointer(start: self.fields[place].name, count: self.fields[place].namelen)
            if names.contains(where: { $0.withUnsafeBytes { ASCII.equals(text, lowercase: $0) } }) {
                self.fields[place].flags |= UInt8(NGHTTP2_NV_FLAG_NO_INDEX.rawValue)
            }
        }
    }

    /// Takes out the fields of a name, which is in lower case.
    func remove(_ name: StaticString) {
        var kept = self.reserved
        for place in self.reserved..<self.count {
            let text = UnsafeRawBufferPointer(start: self.fields[place].name, count: self.fields[place].namelen)
            if ASCII.equals(text, lowercase: UnsafeRawBufferPointer(name)) { continue }
            self.fields[kept] = self.fields[place]
            kept += 1
        }
        self.count = kept
    }

    /// The value of the last field of a name, which is in lower case; nil when there is none.
    func value(of name: StaticString) -> UnsafeRawBufferPointer? {
        for place in (0..<self.count).reversed() {
            let field = self.fields[place]
            let text = UnsafeRawBufferPointer(start: field.name, count: field.namelen)
            if ASCII.equals(text, lowercase: UnsafeRawBufferPointer(name)) {
                return UnsafeRawBufferPointer(start: field.value, count: field.valuelen)
            }
        }
        return nil
    }

    /// The library takes pointers to mutable bytes, though it only reads them.
    private static func bytes(_ text: UnsafeRawBufferPointer) -> UnsafeMutablePointer<UInt8>? {
        UnsafeMutablePointer(mutating: text.bindMemory(to: UInt8.self).baseAddress)
    }

    @inline(never)
    private func grow() {
        let fields = UnsafeMutablePointer<nghttp2_nv>.allocate(capacity: 2 * self.capacity)
        fields.update(from: self.fields, count: self.count)
        self.fields.deallocate()
        self.fields = fields
        self.capacity *= 2
    }
}

/// A field line as this node writes it.
struct WrittenField {
    let name: UnsafeRawBufferPointer
    /// Without the white space around it.
    let value: UnsafeRawBufferPointer

    /// Reads a line without its CRLF; nil when it is no field.
    init?(_ line: UnsafeRawBufferPointer) {
        guard let colon = line.firstIndex(of: UInt8(ascii: ":")), colon > 0 else { return nil }
        var (start, end) = (colon + 1, line.count)
        while start < end, Self.isBlank(line[start]) { start += 1 }
        while end > start, Self.isBlank(line[end - 1]) { end -= 1 }
        self.name = UnsafeRawBufferPointer(rebasing: line[..<colon])
        self.value = UnsafeRawBufferPointer(rebasing: line[start..<end])
    }

    private static func isBlank(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 }
}

/// The lines of text as this node writes it: each ends with CRLF.
struct WrittenLines {
    private let text: UnsafeRawBufferPointer
    /// Bytes of the lines that were handed out.
    private(set) var position = 0

    init(_ text: UnsafeRawBufferPointer) { self.text = text }

    /// The next line, without its CRLF; nil when there is no whole one.
    mutating func next() -> UnsafeRawBufferPointer? {
        let start = self.position
        let end = FieldText.lineEnd(in: self.text, from: start)
        guard end + 1 < self.text.count, self.text[end + 1] == 0x0A else { return nil }
        self.position = end + 2
        return UnsafeRawBufferPointer(rebasing: self.text[start..<end])
    }
}
