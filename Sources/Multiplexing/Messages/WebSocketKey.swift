import Base
import Cryptography
package import HTTPWire

/// The key of a WebSocket's handshake over HTTP/1.1, and the only right answer to it (RFC 6455 section 4).
///
/// HTTP/2 has no such keys (RFC 8441 section 5.1): so the node makes one for clients that speak HTTP/2, and answers it for
/// backends that do.
package struct WebSocketKey: Equatable, Sendable {
    /// The value of `Sec-WebSocket-Key`.
    package let text: String

    init(_ text: String) { self.text = text }

    /// A key of random bits.
    init(_ bits: (UInt64, UInt64)) {
        self.text = withUnsafeBytes(of: bits) { Base64.text(of: Array($0)) }
    }

    /// The value of `Sec-WebSocket-Accept`.
    var answer: String {
        Base64.text(of: SHA1.hash(Array((self.text + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11").utf8)))
    }

    /// Whether the parsed head of a response has the right answer.
    package func isAnswered(by parser: HeadParser, in bytes: UnsafeRawBufferPointer) -> Bool {
        let name = UnsafeRawBufferPointer("sec-websocket-accept")
        guard let index = parser.firstField(named: name, in: bytes) else { return false }
        return parser.field(index).value.slice(of: bytes).elementsEqual(self.answer.utf8)
    }
}

/// The protocol that an HTTP/1.1 request wants to change to: over HTTP/2 a stream is opened for it (RFC 8441).
struct ProtocolChange: Equatable {
    /// The protocol's name, such as `websocket`.
    let name: String
    /// The key that the node answers in the backend's place; nil where the request has none.
    let key: WebSocketKey?
}
