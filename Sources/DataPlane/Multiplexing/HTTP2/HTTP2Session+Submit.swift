import CNGHTTP2
import HTTPWire

extension HTTP2Session {
    func submit(_ headerList: OutboundHeaderList, on stream: HTTP2Stream, endsStream: Bool) {
        headerList.markNeverIndexed(stream.sensitiveHeaderNames)
        let flags = endsStream ? NGHTTP2_FLAG_END_STREAM.rawValue : NGHTTP2_FLAG_NONE.rawValue
        nghttp2_submit_headers(
            self.nghttp2Session,
            UInt8(flags),
            stream.id,
            nil,
            headerList.headers,
            headerList.count,
            nil
        )
    }

    /// Submits response headers that are followed by a body.
    func submitWithBody(_ headerList: OutboundHeaderList, on stream: HTTP2Stream) {
        headerList.markNeverIndexed(stream.sensitiveHeaderNames)
        var body = NGHTTP2Callbacks.dataProvider(of: stream)
        nghttp2_submit_response(self.nghttp2Session, stream.id, headerList.headers, headerList.count, &body)
    }

    /// Submits the request headers in `headerList`, starting at index `firstHeaderIndex`.
    func submitRequest(
        _ headerList: OutboundHeaderList,
        from firstHeaderIndex: Int,
        on stream: HTTP2Stream,
        hasBody: Bool
    ) {
        headerList.markNeverIndexed(stream.sensitiveHeaderNames)
        let owner = Unmanaged.passUnretained(stream).toOpaque()
        let (headers, count) = (headerList.headers + firstHeaderIndex, headerList.count - firstHeaderIndex)
        var body = NGHTTP2Callbacks.dataProvider(of: stream)
        let id =
            hasBody
            ? nghttp2_submit_request(self.nghttp2Session, nil, headers, count, &body, owner)
            : nghttp2_submit_request(self.nghttp2Session, nil, headers, count, nil, owner)
        if id > 0 { stream.id = id } else { self.streamClosed(stream, .refusedStream) }
    }

    /// Buffers a request head until the peer's SETTINGS show whether it supports extended CONNECT.
    func deferExtendedConnect(_ stream: HTTP2Stream, head: UnsafeRawBufferPointer) {
        self.deferredExtendedConnects.append((stream, Array(head)))
        if self.supportsExtendedConnect != nil { self.submitDeferredRequests() }
    }

    /// Sends or fails the buffered extended CONNECT requests once the peer's SETTINGS have arrived.
    func submitDeferredRequests() {
        let held = self.deferredExtendedConnects
        self.deferredExtendedConnects = []
        for (stream, head) in held where !stream.isClosedOrReset {
            guard self.supportsExtendedConnect == true else {
                self.enqueueEvents(stream, .extendedConnectUnsupported)
                continue
            }
            head.withUnsafeBytes { text in
                let headerList = self.bufferPool.headerList
                guard
                    let head = OutboundRequestHead(
                        request: text,
                        to: headerList,
                        scheme: self.defaultScheme
                    )
                else { return }
                self.submitRequest(headerList, from: head.firstHeaderIndex, on: stream, hasBody: true)
            }
        }
    }

    func submitReset(_ stream: HTTP2Stream, _ code: HTTP2ErrorCode) {
        if stream.id > 0 {
            nghttp2_submit_rst_stream(self.nghttp2Session, 0, stream.id, code.rawValue)
        } else {
            self.streamClosed(stream, code)
        }
    }

    /// How many of `byteCount` body bytes fit in the remaining output buffer; nil if too few to justify a frame.
    func dataPayloadSizeThatFits(upTo byteCount: Int) -> Int? {
        let availableBytes = self.outputBuffer.count - self.bytesWritten - Self.frameHeaderSize
        if availableBytes >= min(byteCount, Self.minDataFramePayload) { return min(byteCount, availableBytes) }
        self.hasMoreOutput = true
        return nil
    }

    /// The minimum payload of a DATA frame in bytes, while more body data is waiting.
    private static let minDataFramePayload = 4_096
    /// The size of an HTTP/2 frame header in bytes (RFC 9113 section 4.1).
    static let frameHeaderSize = 9
}
