import CNGHTTP2
import HTTPWire

/// How the head of an outbound message delimits its body.
enum OutboundBodyFraming: Equatable {
    /// The head has neither Content-Length nor chunked encoding.
    case none
    case length(UInt64)
    /// The length is not known in advance.
    case chunked
}

/// A reusable array of headers in libnghttp2's format.
///
/// The library copies them and lowercases their names.
final class OutboundHeaderList {
    private(set) var headers: UnsafeMutablePointer<nghttp2_nv>
    private var capacity = 64
    private(set) var count = 0

    init() { self.headers = .allocate(capacity: self.capacity) }

    deinit { self.headers.deallocate() }

    /// The number of leading entries reserved for pseudo-headers.
    private var pseudoHeaderCount = 0

    /// Empties the list and reserves leading entries for pseudo-headers, which are filled in later.
    func clear(reserving reservedCount: Int = 0) {
        self.pseudoHeaderCount = reservedCount
        self.count = reservedCount
    }

    /// Appends a header.
    ///
    /// Sensitive headers are kept out of the HPACK or QPACK table, because compressed sizes could leak their values
    /// (RFC 7541 section 7.1).
    @inline(__always)
    func add(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, isSensitive: Bool = false) {
        if self.count == self.capacity { self.grow() }
        self.set(self.count, name, value, isSensitive: isSensitive)
        self.count += 1
    }

    /// Appends a header unless HTTP/2 and HTTP/3 forbid it (RFC 9113 section 8.2.2), and records its effect on `framing`.
    @inline(__always)
    func addUnlessHopByHop(
        _ known: KnownHeader,
        _ name: UnsafeRawBufferPointer,
        _ value: UnsafeRawBufferPointer,
        framing: inout OutboundBodyFraming
    ) {
        switch known {
        case .connection, .keepAlive, .proxyConnection, .te, .upgrade: break
        case .transferEncoding: framing = .chunked
        case .contentLength:
            if let length = value.contentLength { framing = .length(length) }
            self.add(name, value)
        case .authorization, .cookie, .setCookie: self.add(name, value, isSensitive: true)
        default: self.add(name, value)
        }
    }

    /// Sets the pseudo-header entry that was reserved at `index`.
    func set(_ index: Int, _ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, isSensitive: Bool = false) {
        let flags = isSensitive ? NGHTTP2_NV_FLAG_NO_INDEX.rawValue : NGHTTP2_NV_FLAG_NONE.rawValue
        self.headers[index] = nghttp2_nv(
            name: Self.mutablePointer(name),
            value: Self.mutablePointer(value),
            namelen: name.count,
            valuelen: value.count,
            flags: UInt8(flags)
        )
    }

    /// Appends a header line without its CRLF.
    ///
    /// Returns false if it is malformed.
    func addIfWellFormed(headerLine: UnsafeRawBufferPointer) -> Bool {
        guard let header = SerializedHeader(headerLine) else { return false }
        self.add(header.name, header.value)
        return true
    }

    /// Marks the headers with these lowercase names as never-indexed, which keeps them out of the HPACK or QPACK table.
    func markNeverIndexed(_ names: [[UInt8]]) {
        guard !names.isEmpty else { return }
        for index in self.pseudoHeaderCount..<self.count {
            let text = UnsafeRawBufferPointer(start: self.headers[index].name, count: self.headers[index].namelen)
            if names.contains(where: { $0.withUnsafeBytes { ASCII.equals(text, lowercase: $0) } }) {
                self.headers[index].flags |= UInt8(NGHTTP2_NV_FLAG_NO_INDEX.rawValue)
            }
        }
    }

    /// Removes all headers with this lowercase name.
    func remove(_ name: StaticString) {
        var kept = self.pseudoHeaderCount
        for index in self.pseudoHeaderCount..<self.count {
            let text = UnsafeRawBufferPointer(start: self.headers[index].name, count: self.headers[index].namelen)
            if ASCII.equals(text, lowercase: UnsafeRawBufferPointer(name)) { continue }
            self.headers[kept] = self.headers[index]
            kept += 1
        }
        self.count = kept
    }

    /// The value of the last header with this lowercase name, if any.
    func value(of name: StaticString) -> UnsafeRawBufferPointer? {
        for index in (0..<self.count).reversed() {
            let header = self.headers[index]
            let text = UnsafeRawBufferPointer(start: header.name, count: header.namelen)
            if ASCII.equals(text, lowercase: UnsafeRawBufferPointer(name)) {
                return UnsafeRawBufferPointer(start: header.value, count: header.valuelen)
            }
        }
        return nil
    }

    /// Casts to the mutable pointer that the C library's header struct requires.
    ///
    /// The library only reads the bytes.
    private static func mutablePointer(_ text: UnsafeRawBufferPointer) -> UnsafeMutablePointer<UInt8>? {
        UnsafeMutablePointer(mutating: text.bindMemory(to: UInt8.self).baseAddress)
    }

    @inline(never)
    private func grow() {
        let headers = UnsafeMutablePointer<nghttp2_nv>.allocate(capacity: 2 * self.capacity)
        headers.update(from: self.headers, count: self.count)
        self.headers.deallocate()
        self.headers = headers
        self.capacity *= 2
    }
}

/// The name and value of a header line that the proxy serialized.
struct SerializedHeader {
    let name: UnsafeRawBufferPointer
    /// The header value, without surrounding whitespace.
    let value: UnsafeRawBufferPointer

    /// Splits a line without its CRLF; nil if it is not a header.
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

/// Splits the proxy's own output into CRLF-terminated lines.
struct CRLFLineReader {
    private let text: UnsafeRawBufferPointer
    /// The byte offset at which the next line starts.
    private(set) var position: Int

    init(_ text: UnsafeRawBufferPointer, from start: Int = 0) {
        self.text = text
        self.position = start
    }

    /// Returns the next complete line without its CRLF, if any.
    mutating func next() -> UnsafeRawBufferPointer? {
        let start = self.position
        let end = HeaderSyntax.lineEnd(in: self.text, from: start)
        guard end + 1 < self.text.count, self.text[end + 1] == 0x0A else { return nil }
        self.position = end + 2
        return UnsafeRawBufferPointer(rebasing: self.text[start..<end])
    }
}
