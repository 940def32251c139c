import EventLoops
import HTTPWire
import NIOCore

/// Detects the HTTP/2 connection preface and hands the connection over to HTTP/2.
enum HTTP2PrefaceDetector {
    /// The client connection preface (RFC 9113 section 3.4), which is not a valid HTTP/1 request.
    private static let preface: StaticString = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

    /// Returns whether input that failed to parse as HTTP/1 starts the HTTP/2 connection preface, and switches to
    /// HTTP/2 once the preface is complete.
    ///
    /// This applies to cleartext only; TLS uses ALPN.
    static func detectPreface(on client: ClientConnection) -> Bool {
        guard !client.isSecure, client.stream == nil, client.listener.current.settings.isHTTP2Enabled,
            !client.lifetime.hasServedRequest,
            let bytes = client.input.unprocessedBytes
        else { return false }
        let preface = UnsafeRawBufferPointer(
            start: Self.preface.utf8Start,
            count: Self.preface.utf8CodeUnitCount
        )
        let count = min(bytes.readableBytes, preface.count)
        guard bytes.readableBytesView.prefix(count).elementsEqual(preface.prefix(count)) else { return false }
        if count == preface.count { self.switchToHTTP2(client) } else { client.input.headScanProgress.reset() }
        return true
    }

    static func switchToHTTP2(_ client: ClientConnection) {
        guard let bytes = client.connection else { return }
        let connection = DownstreamHTTP2Connection(client)
        let first = client.input.unprocessedBytes.take()
        connection.begin(on: bytes, initialBytes: first)
        // End the HTTP/1 ``ClientConnection``, since HTTP/2 has taken over its transport.
        client.connectionEnded(nil)
    }
}
