import CNGHTTP2

/// The fields of a section, in their order.
package struct Fields: Sendable, Equatable, Sequence, ExpressibleByDictionaryLiteral {
    /// One field; text that is no UTF-8 is taken for ISO 8859-1.
    package struct Field: Sendable, Equatable {
        package var name: String
        package var value: String
    }

    private var fields: [Field] = []

    /// A section of names and values.
    package init(_ fields: [(String, String)] = []) {
        self.fields = fields.map { Field(name: $0.0, value: $0.1) }
    }

    package init(dictionaryLiteral elements: (String, String)...) { self.init(elements) }

    /// How many there are.
    package var count: Int { self.fields.count }

    package func makeIterator() -> IndexingIterator<[Field]> { self.fields.makeIterator() }

    /// The value of the first field of a name.
    package func first(name: String) -> String? { self.fields.first { $0.name == name }?.value }

    /// Whether there is a field of a name.
    package func contains(name: String) -> Bool { self.first(name: name) != nil }

    /// Appends a field.
    package mutating func add(name: String, value: String) { self.fields.append(Field(name: name, value: value)) }

    /// The section as a block without any compression (RFC 7541 section 6.2.2).
    package var block: [UInt8] {
        self.fields.flatMap { [0] + Self.text(Array($0.name.utf8)) + Self.text(Array($0.value.utf8)) }
    }

    /// A text with its length before it (RFC 7541 sections 5.1 and 5.2).
    package static func text(_ bytes: [UInt8]) -> [UInt8] {
        guard bytes.count >= 127 else { return [UInt8(bytes.count)] + bytes }
        var (length, rest) = ([UInt8(127)], bytes.count - 127)
        while rest >= 128 {
            length.append(UInt8(rest & 127 | 128))
            rest >>= 7
        }
        return length + [UInt8(rest)] + bytes
    }
}

/// Reads the blocks of one direction of a connection.
package final class FieldDecoder {
    /// The bytes are no valid block of fields.
    package struct Failure: Error {}

    private var inflater: OpaquePointer?
    /// Names of all fields that came marked as never to be put into a table.
    package private(set) var secretNames: [String] = []

    /// A decoder for the first block of a connection.
    package init() { nghttp2_hd_inflate_new(&self.inflater) }

    deinit { nghttp2_hd_inflate_del(self.inflater) }

    /// Notes that the other side knows of another size of the table, so that it has to tell the one that it uses.
    package func limitTable(to size: Int) { nghttp2_hd_inflate_change_table_size(self.inflater, size) }

    /// The fields of a whole block.
    package func decode(_ block: [UInt8]) throws -> Fields {
        var fields = Fields()
        var rest = block[...]
        while true {
            var (field, flags) = (nghttp2_nv(), Int32(0))
            let used = rest.withUnsafeBufferPointer {
                nghttp2_hd_inflate_hd2(self.inflater, &field, &flags, $0.baseAddress, $0.count, 1)
            }
            guard used >= 0 else { throw Failure() }
            rest = rest.dropFirst(used)
            if flags & Int32(NGHTTP2_HD_INFLATE_EMIT.rawValue) != 0 {
                if field.flags & UInt8(NGHTTP2_NV_FLAG_NO_INDEX.rawValue) != 0 {
                    self.secretNames.append(Self.text(field.name, field.namelen))
                }
                fields.add(
                    name: Self.text(field.name, field.namelen),
                    value: Self.text(field.value, field.valuelen)
                )
            }
            if flags & Int32(NGHTTP2_HD_INFLATE_FINAL.rawValue) != 0 { break }
        }
        nghttp2_hd_inflate_end_headers(self.inflater)
        return fields
    }

    private static func text(_ bytes: UnsafePointer<UInt8>?, _ count: Int) -> String {
        let bytes = UnsafeBufferPointer(start: bytes, count: count)
        return String(validating: bytes, as: UTF8.self)
            ?? String(String.UnicodeScalarView(bytes.map { Unicode.Scalar($0) }))
    }
}
