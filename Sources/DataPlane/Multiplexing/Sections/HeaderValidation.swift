import HTTPWire

extension KnownHeader {
    /// Validates and classifies a header or trailer (RFC 9113 section 8.2).
    ///
    /// An invalid one could change meaning when serialized as HTTP/1.1.
    @inline(__always)
    init(checking name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) throws(HeaderSectionError) {
        guard HeaderSyntax.isValidName(name) else { throw .malformedName }
        guard HeaderSyntax.isValidValue(value) else { throw .malformedValue }
        let known = KnownHeader(name)
        switch known {
        case .connection, .keepAlive, .proxyConnection, .transferEncoding, .upgrade: throw .connectionSpecificHeader
        default: self = known
        }
    }
}

extension UnsafeRawBufferPointer {
    /// Whether the bytes equal `text` exactly.
    @inline(__always)
    func equals(_ text: StaticString) -> Bool {
        guard self.count == text.utf8CodeUnitCount else { return false }
        for index in 0..<self.count where self[index] != text.utf8Start[index] { return false }
        return true
    }

    func begins(with text: StaticString) -> Bool {
        self.count >= text.utf8CodeUnitCount
            && UnsafeRawBufferPointer(rebasing: self[..<text.utf8CodeUnitCount]).equals(text)
    }

    /// Whether this is a gRPC content type.
    ///
    /// Excludes gRPC-Web, which carries its trailers in the body.
    var isGRPCContentType: Bool {
        guard self.begins(with: "application/grpc") else { return false }
        return self.count == 16 || self[16] == UInt8(ascii: "+") || self[16] == UInt8(ascii: ";")
    }

    /// The bytes parsed as a Content-Length; nil if invalid.
    var contentLength: UInt64? {
        guard !self.isEmpty else { return nil }
        var length: UInt64 = 0
        for byte in self {
            // Limit Content-Length to about 2^62, as the HTTP/1.1 parser does.
            guard UInt8(ascii: "0")...UInt8(ascii: "9") ~= byte, length <= (1 << 62) / 10 else { return nil }
            length = length * 10 + UInt64(byte - UInt8(ascii: "0"))
        }
        return length <= 1 << 62 ? length : nil
    }

    /// The host without the default port of its scheme, so that `example.com` and `example.com:443` are equal.
    func withoutDefaultPort(of scheme: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        let port: StaticString = scheme.equals("https") ? ":443" : ":80"
        let hostCount = self.count - port.utf8CodeUnitCount
        guard hostCount > 0, UnsafeRawBufferPointer(rebasing: self[hostCount...]).equals(port) else { return self }
        return UnsafeRawBufferPointer(rebasing: self[..<hostCount])
    }
}
