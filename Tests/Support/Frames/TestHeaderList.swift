import CNGHTTP2

/// An ordered list of HTTP/2 headers.
package struct TestHeaderList: Sendable, Equatable, Sequence, ExpressibleByDictionaryLiteral {
    /// One header.
    ///
    /// Invalid UTF-8 is decoded as ISO 8859-1.
    package struct Header: Sendable, Equatable {
        package var name: String
        package var value: String
    }

    private var headers: [Header] = []

    package init(_ headers: [(String, String)] = []) {
        self.headers = headers.map { Header(name: $0.0, value: $0.1) }
    }

    package init(dictionaryLiteral elements: (String, String)...) { self.init(elements) }

    package var count: Int { self.headers.count }

    package func makeIterator() -> IndexingIterator<[Header]> { self.headers.makeIterator() }

    /// The first value of the named header.
    package func first(name: String) -> String? { self.headers.first { $0.name == name }?.value }

    package func contains(name: String) -> Bool { self.first(name: name) != nil }

    package mutating func add(name: String, value: String) { self.headers.append(Header(name: name, value: value)) }

    /// The uncompressed HPACK block (RFC 7541 section 6.2.2).
    package var block: [UInt8] {
        self.headers.flatMap { [0] + Self.text(Array($0.name.utf8)) + Self.text(Array($0.value.utf8)) }
    }

    /// An HPACK string literal (RFC 7541 sections 5.1 and 5.2).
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

/// Decodes the header blocks of one direction of a connection.
package final class TestHPACKDecoder {
    /// The header block is invalid.
    package struct Failure: Error {}

    private var inflater: OpaquePointer?
    /// The names of all headers received as never-indexed.
    package private(set) var neverIndexedNames: [String] = []

    /// A decoder for the first block of a connection.
    package init() { nghttp2_hd_inflate_new(&self.inflater) }

    deinit { nghttp2_hd_inflate_del(self.inflater) }

    /// Applies a new table size limit, after which the encoder must signal its table size.
    package func limitTable(to size: Int) { nghttp2_hd_inflate_change_table_size(self.inflater, size) }

    /// Decodes a complete header block.
    package func decode(_ block: [UInt8]) throws -> TestHeaderList {
        var headers = TestHeaderList()
        var rest = block[...]
        while true {
            var (header, flags) = (nghttp2_nv(), Int32(0))
            let used = rest.withUnsafeBufferPointer {
                nghttp2_hd_inflate_hd2(self.inflater, &header, &flags, $0.baseAddress, $0.count, 1)
            }
            guard used >= 0 else { throw Failure() }
            rest = rest.dropFirst(used)
            if flags & Int32(NGHTTP2_HD_INFLATE_EMIT.rawValue) != 0 {
                if header.flags & UInt8(NGHTTP2_NV_FLAG_NO_INDEX.rawValue) != 0 {
                    self.neverIndexedNames.append(Self.text(header.name, header.namelen))
                }
                headers.add(
                    name: Self.text(header.name, header.namelen),
                    value: Self.text(header.value, header.valuelen)
                )
            }
            if flags & Int32(NGHTTP2_HD_INFLATE_FINAL.rawValue) != 0 { break }
        }
        nghttp2_hd_inflate_end_headers(self.inflater)
        return headers
    }

    private static func text(_ bytes: UnsafePointer<UInt8>?, _ count: Int) -> String {
        let bytes = UnsafeBufferPointer(start: bytes, count: count)
        return String(validating: bytes, as: UTF8.self)
            ?? String(String.UnicodeScalarView(bytes.map { Unicode.Scalar($0) }))
    }
}
