import HTTPWire
import NIOCore

/// The field `Alt-Svc`, which tells clients that a listener speaks HTTP/3 (RFC 7838).
enum AlternativeService {
    /// The port to name in the answer to the request that was just parsed; 0 where the client is not told.
    ///
    /// It is the one that the client asked for, since a front or a container's engine may pass that on to another one. A trusted
    /// proxy is not told: its own clients would take the field for its own.
    static func port(for exchange: Exchange, _ raw: UnsafeRawBufferPointer) -> UInt16 {
        guard exchange.connection.origin == nil else { return 0 }
        let head = exchange.parser.request
        let digits = head.authority.slice(of: raw).reversed().prefix { $0 != UInt8(ascii: ":") }
        guard digits.count < head.authority.length else { return 443 }
        return UInt16(String(decoding: digits.reversed(), as: UTF8.self)) ?? 443
    }

    /// Adds the field to a head that ends where the buffer does.
    static func add(port: UInt16, to head: inout ByteBuffer) {
        // The line is inserted before the empty line at the head's end.
        head.moveWriterIndex(to: head.writerIndex - 2)
        head.writeStaticString("Alt-Svc: h3=\":")
        head.writeString(String(port))
        head.writeStaticString("\"; ma=86400\r\n\r\n")
    }

    /// A whole answer with the field.
    static func adding(port: UInt16, to answer: ByteBuffer) -> ByteBuffer {
        guard port != 0, let end = answer.readableBytesView.firstRange(of: "\r\n\r\n".utf8)?.upperBound else {
            return answer
        }
        var result = ByteBufferAllocator().buffer(capacity: answer.readableBytes + 64)
        result.writeBytes(answer.readableBytesView[..<end])
        self.add(port: port, to: &result)
        result.writeBytes(answer.readableBytesView[end...])
        return result
    }
}
