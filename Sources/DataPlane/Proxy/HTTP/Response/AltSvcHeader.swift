import HTTPWire
import NIOCore

/// The `Alt-Svc` header, which advertises HTTP/3 to clients (RFC 7838).
enum AltSvcHeader {
    /// Returns the HTTP/3 port to advertise in `Alt-Svc` for the just-parsed request, or 0 to omit the header.
    ///
    /// The port comes from the request's authority, since port mapping may make the listener's own port unreachable.
    /// Proxied clients get no header, because they would try HTTP/3 on the proxy.
    static func advertisedPort(for exchange: Exchange, _ rawHead: UnsafeRawBufferPointer) -> UInt16 {
        guard exchange.connection.proxiedClient == nil else { return 0 }
        let head = exchange.parser.request
        let digits = head.authority.slice(of: rawHead).reversed().prefix { $0 != UInt8(ascii: ":") }
        guard digits.count < head.authority.length else { return 443 }
        return UInt16(String(decoding: digits.reversed(), as: UTF8.self)) ?? 443
    }

    /// Adds `Alt-Svc` to the response head at the end of the buffer.
    static func add(port: UInt16, to head: inout ByteBuffer) {
        // Insert `Alt-Svc` before the empty line that ends the head.
        head.moveWriterIndex(to: head.writerIndex - 2)
        head.writeStaticString("Alt-Svc: h3=\":")
        head.writeString(String(port))
        head.writeStaticString("\"; ma=86400\r\n\r\n")
    }

    /// Returns a copy of a serialized response with `Alt-Svc` added.
    static func adding(port: UInt16, to response: ByteBuffer) -> ByteBuffer {
        guard port != 0, let end = response.readableBytesView.firstRange(of: "\r\n\r\n".utf8)?.upperBound else {
            return response
        }
        var result = ByteBufferAllocator().buffer(capacity: response.readableBytes + 64)
        result.writeBytes(response.readableBytesView[..<end])
        self.add(port: port, to: &result)
        result.writeBytes(response.readableBytesView[end...])
        return result
    }
}
