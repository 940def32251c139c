import Base
import Cryptography
package import HTTPWire

/// The key of an HTTP/1.1 WebSocket handshake and its accept value (RFC 6455 section 4).
///
/// HTTP/2 has no such key (RFC 8441 section 5.1), so the proxy generates the key for HTTP/2 clients and the accept
/// value for HTTP/2 backends.
package struct WebSocketKey: Equatable, Sendable {
    /// The value of `Sec-WebSocket-Key`.
    package let value: String

    init(_ value: String) { self.value = value }

    /// Creates a key from 128 random bits.
    init(_ bits: (UInt64, UInt64)) {
        self.value = withUnsafeBytes(of: bits) { Base64.encodedString(of: Array($0)) }
    }

    /// The value of `Sec-WebSocket-Accept`.
    var acceptValue: String {
        Base64.encodedString(of: SHA1.hash(Array((self.value + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11").utf8)))
    }

    /// Whether the parsed response has the correct `Sec-WebSocket-Accept`.
    package func matchesAcceptHeader(parsedBy parser: HeadParser, in responseHead: UnsafeRawBufferPointer) -> Bool {
        let name = UnsafeRawBufferPointer("sec-websocket-accept")
        guard let index = parser.firstHeaderIndex(named: name, in: responseHead) else { return false }
        return parser.header(index).value.slice(of: responseHead).elementsEqual(self.acceptValue.utf8)
    }
}

/// An HTTP/1.1 Upgrade request, which becomes an extended CONNECT stream in HTTP/2 (RFC 8441).
struct UpgradeRequest: Equatable {
    /// The protocol's name, such as `websocket`.
    let protocolName: String
    /// The WebSocket key, if any.
    ///
    /// The proxy computes its accept value on the backend's behalf.
    let webSocketKey: WebSocketKey?
}
