import HTTPWire
import NIOCore
import Routing

/// Writes response heads for the client.
enum ResponseHeadWriter {
    /// Writes the final response head that was just parsed.
    ///
    /// `close` is true if the connection closes after this response.
    static func write(
        _ exchange: Exchange,
        _ rawHead: UnsafeRawBufferPointer,
        close: Bool,
        pool: PerLoopPoolState,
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
        self.writeHead(exchange, rawHead, framing, connection, to: &output)
        if !exchange.parser.hasDate { self.addDate(of: exchange, to: &output) }
        if exchange.altSvcPort != 0 { AltSvcHeader.add(port: exchange.altSvcPort, to: &output) }
        exchange.pickContext.stickySession?.addStickyCookie(
            for: exchange,
            to: &output,
            headStart: start,
            pool: pool
        )
        self.applyFilters(of: exchange, to: &output, headOffset: start, body: ResponseBodyStream(exchange))
    }

    /// Lets the request's filters replace the response head at offset `headOffset`, as the last step for every final
    /// response.
    ///
    /// If `body` is nil, the serialized body follows the head in `output`.
    static func applyFilters(
        of exchange: Exchange,
        to output: inout ByteBuffer,
        headOffset: Int,
        body: ResponseBodyStream?
    ) {
        defer {
            ExchangeRecorder.recordResponseHead(of: exchange, in: output, from: headOffset, mayHaveBody: body == nil)
        }
        guard !exchange.filterStates.activeStates.isEmpty else { return }
        let offset = headOffset - output.readerIndex
        let bodyLength = body != nil ? 0 : output.withUnsafeReadableBytes { self.bodyLength(of: $0[offset...]) }
        for state in exchange.filterStates.activeStates {
            // Read the head in place: a slice would make the write below copy the whole buffer.
            let replacement = output.withUnsafeReadableBytes { bytes -> [UInt8]? in
                let head = UnsafeRawBufferPointer(rebasing: bytes[offset..<(bytes.count - bodyLength)])
                var changed = state.onResponse(head, body: body, FilterContext(exchange))
                changed? += bytes.suffix(bodyLength)
                return changed
            }
            guard let replacement else { continue }
            exchange.parser.forgetCopiedHeaders()
            output.moveWriterIndex(to: headOffset)
            output.writeBytes(replacement)
        }
    }

    /// Returns the body length of a serialized response, in bytes.
    static func bodyLength(of response: Slice<UnsafeRawBufferPointer>) -> Int {
        let lineFeed = UInt8(ascii: "\n")
        let last = response.indices.dropFirst(2).first { response[$0] == lineFeed && response[$0 - 2] == lineFeed }
        return last.map { response.endIndex - $0 - 1 } ?? 0
    }

    /// Writes the 101 response that switches to the named protocol.
    static func writeUpgrade(
        _ exchange: Exchange,
        _ rawHead: UnsafeRawBufferPointer,
        to protocolName: [UInt8],
        pool: PerLoopPoolState,
        into output: inout ByteBuffer
    ) {
        let start = output.writerIndex
        self.writeHead(exchange, rawHead, .noBody, .none, to: &output)
        Tunnel.writeUpgradeHeaders(protocolName, to: &output)
        exchange.pickContext.stickySession?.addStickyCookie(
            for: exchange,
            to: &output,
            headStart: start,
            pool: pool
        )
        ExchangeRecorder.recordResponseHead(of: exchange, in: output, from: start, mayHaveBody: false)
    }

    /// Writes an interim (1xx) head, to which the route's header changes do not apply.
    static func writeInterim(_ exchange: Exchange, _ rawHead: UnsafeRawBufferPointer, to output: inout ByteBuffer) {
        let parser = exchange.parser
        output.writeWithUnsafeMutableBytes(minimumWritableBytes: parser.maxRewrittenResponseSize(changes: nil)) {
            parser.writeResponse(rawHead, framing: .noBody, connection: .none, changes: nil, into: $0)
        }
    }

    /// Returns the response header changes of the route and the filters.
    static func headerEdits(for exchange: Exchange) -> HeaderEdits? {
        guard let extras = exchange.extras else { return exchange.routeSettings?.responseChanges }
        return extras.responseHeaderChanges.combinedEdits(
            after: extras.renderedTemplates?.responseChanges ?? exchange.routeSettings?.responseChanges
        )
    }

    /// Returns the `Strict-Transport-Security` value to add, or nil if there is none or the route modifies that header.
    static func hstsValue(for exchange: Exchange) -> [UInt8]? {
        guard let value = exchange.snapshot.settings.hstsValue, exchange.connection.isSecure else { return nil }
        return exchange.routeSettings?.responseChanges?.modifiesHSTS == true ? nil : value
    }

    private static func writeHead(
        _ exchange: Exchange,
        _ rawHead: UnsafeRawBufferPointer,
        _ framing: DownstreamFraming,
        _ connection: DownstreamConnectionHeader,
        to output: inout ByteBuffer
    ) {
        let parser = exchange.parser
        let changes = self.headerEdits(for: exchange)
        let isStream: Bool = exchange.streamVersion != nil
        guard let strictTransport = self.hstsValue(for: exchange) else {
            output.writeWithUnsafeMutableBytes(minimumWritableBytes: parser.maxRewrittenResponseSize(changes: changes))
            {
                parser.writeResponse(
                    rawHead,
                    framing: framing,
                    connection: connection,
                    changes: changes,
                    listsCopiedHeaders: isStream,
                    into: $0
                )
            }
            return
        }
        strictTransport.withUnsafeBytes { strictTransport in
            let bound = parser.maxRewrittenResponseSize(changes: changes, hstsHeader: strictTransport)
            output.writeWithUnsafeMutableBytes(minimumWritableBytes: bound) {
                parser.writeResponse(
                    rawHead,
                    framing: framing,
                    connection: connection,
                    changes: changes,
                    hstsHeader: strictTransport,
                    listsCopiedHeaders: isStream,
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
