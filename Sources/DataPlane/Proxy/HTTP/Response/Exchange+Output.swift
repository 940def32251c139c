import EventLoops
import HTTPWire
import NIOCore

/// Writes the response in the form that the client's protocol needs.
///
/// An HTTP/2 or HTTP/3 stream takes the body without chunked framing. That framing still counts in `bytes_out`, so that
/// a response has the same size in logs and metrics for HTTP/1.1, HTTP/2 and HTTP/3.
extension Exchange {
    /// Queues body bytes for the client.
    func writeToClient(_ bytes: ByteBuffer) {
        self.stats.bytesOut &+= UInt64(bytes.readableBytes)
        self.connection.enqueue(bytes)
    }

    /// Queues a head that Apus generated, and any body bytes after it.
    func writeToClient(localHead bytes: ByteBuffer) {
        guard let stream = self.connection.stream else { return self.writeToClient(bytes) }
        self.stats.bytesOut &+= UInt64(bytes.readableBytes)
        stream.enqueue(heads: bytes, parsedHeaders: UnsafeBufferPointer(start: nil, count: 0))
    }

    /// Queues a local response.
    func writeToClient(_ response: LocalResponse, body: ResponseBodyStream? = nil) {
        self.stats.status = response.status
        var bytes = response.bytes
        ResponseHeadWriter.applyFilters(of: self, to: &bytes, headOffset: bytes.readerIndex, body: body)
        self.writeToClient(localHead: bytes)
    }

    /// Queues part of a backend's response.
    ///
    /// `startsWithHead` is true if ``ResponseHeadWriter`` has just written the first bytes.
    func forwardToClient(_ bytes: ByteBuffer, startsWithHead: Bool, isLast: Bool = false) {
        self.stats.bytesOut &+= UInt64(bytes.readableBytes)
        let connection: ClientConnection = self.connection
        if startsWithHead, let stream = connection.stream {
            stream.enqueue(heads: bytes, parsedHeaders: self.parser.copiedHeaders)
        } else if isLast, !self.stateMachine.closeAfterResponse {
            // Before a close, the bytes are only queued, so that they share a segment with the FIN.
            connection.send(bytes)
        } else {
            connection.enqueue(bytes)
        }
    }

    /// Appends part of a body of unknown length to `output`.
    func appendChunk(_ payload: ByteBuffer, to output: inout ByteBuffer) {
        let size: UInt64 = UInt64(payload.readableBytes)
        // An empty chunk would mark the body's end.
        guard size > 0 else { return }
        guard self.connection.stream == nil else {
            self.stats.bytesOut &+= UInt64(ChunkSizeLine.length(forSize: size) + 2)
            output.writeImmutableBuffer(payload)
            return
        }
        output.writeWithUnsafeMutableBytes(minimumWritableBytes: ChunkSizeLine.maxLength) {
            ChunkSizeLine.write(size, into: $0)
        }
        output.writeImmutableBuffer(payload)
        output.writeStaticString("\r\n")
    }

    /// Appends the end of a body of unknown length to `output`.
    func appendLastChunk(trailers: ByteBuffer, to output: inout ByteBuffer) {
        if let stream = self.connection.stream {
            self.stats.bytesOut &+= UInt64(BodyReader.lastChunk.readableBytes + trailers.readableBytes)
            stream.responseTrailers = trailers
        } else {
            output.writeStaticString("0\r\n")
            output.writeImmutableBuffer(trailers)
            output.writeStaticString("\r\n")
        }
    }

    /// Queues the end of a body that the backend has delimited by closing its connection.
    func endCloseDelimitedBody() {
        if self.connection.stream != nil {
            self.stats.bytesOut &+= UInt64(BodyReader.lastChunk.readableBytes)
        } else if !self.isHTTP10 {
            self.writeToClient(BodyReader.lastChunk)
        }
    }
}
