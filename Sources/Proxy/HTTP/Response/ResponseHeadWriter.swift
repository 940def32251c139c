import HTTPWire
import NIOCore
import Routing

/// Writes backend response heads for the client.
enum ResponseHeadWriter {
    /// Writes the final response head that was just parsed.
    ///
    /// `close` is true if the connection closes after this response.
    static func write(
        _ exchange: Exchange,
        _ raw: UnsafeRawBufferPointer,
        close: Bool,
        _ rules: ResponsePolicy?,
        pool: LoopPool,
        to output: inout ByteBuffer
    ) {
        var framing = DownstreamFraming.asIs
        switch exchange.parser.response.framing {
        case .untilClose: framing = exchange.isHTTP10 ? .untilClose : .chunked
        case .chunked: framing = exchange.isHTTP10 ? .untilClose : .asIs
        case .none, .length: break
        }
        let connection: DownstreamConnectionHeader = close ? .close : exchange.isHTTP10 ? .keepAlive : .none
        let start = output.writerIndex
        self.writeHead(exchange, raw, framing, connection, to: &output)
        if !exchange.parser.hasDate { self.addDate(of: exchange, to: &output) }
        if exchange.altSvcPort != 0 { AltSvcHeader.add(port: exchange.altSvcPort, to: &output) }
        exchange.stickySession?.addCookie(at: exchange.backend, to: &output, from: start, pool: pool)
        if let rules { CompressionFilter.begin(exchange, rules, &output, from: start) }
    }

    /// Writes the 101 response that switches to the named protocol.
    static func writeUpgrade(
        _ exchange: Exchange,
        _ raw: UnsafeRawBufferPointer,
        to name: [UInt8],
        pool: LoopPool,
        into output: inout ByteBuffer
    ) {
        let start = output.writerIndex
        self.writeHead(exchange, raw, .noBody, .none, to: &output)
        Tunnel.writeUpgradeHeaders(name, to: &output)
        exchange.stickySession?.addCookie(at: exchange.backend, to: &output, from: start, pool: pool)
    }

    /// Writes an interim (1xx) head, to which the route's header changes do not apply.
    static func writeInterim(_ exchange: Exchange, _ raw: UnsafeRawBufferPointer, to output: inout ByteBuffer) {
        let parser = exchange.parser
        output.writeWithUnsafeMutableBytes(minimumWritableBytes: parser.maxRewrittenResponseSize(changes: nil)) {
            parser.writeResponse(raw, framing: .noBody, connection: .none, changes: nil, into: $0)
        }
    }

    /// Returns the route's response header changes, or the listener's if there is no route.
    static func headerEdits(for exchange: Exchange) -> HeaderEdits? {
        exchange.extras?.renderedTemplates?.responseChanges ?? exchange.route?.responseChanges
    }

    /// Returns the `Strict-Transport-Security` value to add, or nil if there is none or the route modifies that header.
    static func hstsValue(for exchange: Exchange) -> [UInt8]? {
        let connection = exchange.connection
        guard connection.isSecure, exchange.route?.responseChanges?.modifiesHSTS != true else { return nil }
        return connection.listener.settings.hstsValue
    }

    private static func writeHead(
        _ exchange: Exchange,
        _ raw: UnsafeRawBufferPointer,
        _ framing: DownstreamFraming,
        _ connection: DownstreamConnectionHeader,
        to output: inout ByteBuffer
    ) {
        let parser = exchange.parser
        let changes = self.headerEdits(for: exchange)
        guard let strictTransport = self.hstsValue(for: exchange) else {
            output.writeWithUnsafeMutableBytes(minimumWritableBytes: parser.maxRewrittenResponseSize(changes: changes))
            {
                parser.writeResponse(raw, framing: framing, connection: connection, changes: changes, into: $0)
            }
            return
        }
        strictTransport.withUnsafeBytes { strictTransport in
            let bound = parser.maxRewrittenResponseSize(changes: changes, strictTransport: strictTransport)
            output.writeWithUnsafeMutableBytes(minimumWritableBytes: bound) {
                parser.writeResponse(
                    raw,
                    framing: framing,
                    connection: connection,
                    changes: changes,
                    strictTransport: strictTransport,
                    into: $0
                )
            }
        }
    }

    /// Adds `Date` to a response that lacks it (RFC 9110 section 6.6.1).
    private static func addDate(of exchange: Exchange, to head: inout ByteBuffer) {
        guard self.headerEdits(for: exchange)?.modifiesDate != true else { return }
        // Insert `Date` before the empty line that ends the head.
        head.moveWriterIndex(to: head.writerIndex - 2)
        head.writeStaticString("Date: ")
        head.writeString(exchange.worker.httpDate())
        head.writeStaticString("\r\n\r\n")
    }
}
