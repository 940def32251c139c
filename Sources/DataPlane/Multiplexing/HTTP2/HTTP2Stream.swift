import CNGHTTP2
import HTTPWire

/// A stream of an HTTP/2 connection.
package final class HTTP2Stream: MultiplexedHTTPStream {
    /// The stream ID, or 0 until the request is submitted.
    package internal(set) var id: Int32
    private unowned(unsafe) let session: HTTP2Session
    /// The request head, while it is unclear whether a body follows.
    private var pendingHead: RequestHeaderSection?

    init(_ id: Int32, session: HTTP2Session) {
        self.id = id
        self.session = session
        super.init(of: session)
    }

    /// Buffers a request head until data, trailers or END_STREAM arrive.
    func bufferRequestHead(_ head: RequestHeaderSection) {
        self.pendingHead = head
        self.enqueueEvents(.requestHeadBuffered)
    }

    /// Passes the buffered request head, if any, to the stream's delegate.
    func deliverPendingHead(endsStream: Bool) {
        guard let head = self.pendingHead.take() else { return }
        if !self.isClosedOrReset { self.headerSectionEnded(head, endsStream: endsStream) }
        self.session.bufferPool.release(head)
    }

    /// Stops waiting for END_STREAM, and delivers the buffered request head as that of a request with a body.
    package func stopWaitingForEndOfRequest() {
        self.deliverPendingHead(endsStream: false)
        self.session.dispatchEvents()
    }

    override func writeRequest(_ bytes: UnsafeRawBufferPointer) -> WriteResult {
        let headerList = self.session.bufferPool.headerList
        guard
            let head = OutboundRequestHead(
                request: bytes,
                to: headerList,
                scheme: self.session.defaultScheme
            )
        else {
            return .malformed
        }
        let isTunnel = head.upgradeRequest != nil
        self.isHeadRequest = head.isHeadRequest
        self.upgradeRequest = head.upgradeRequest
        self.requestParser.beginBody(head.framing, isTunnel: isTunnel)
        let hasBody = isTunnel || (head.framing != .none && head.framing != .length(0))
        self.outboundState = hasBody ? .started : .complete
        self.isOutboundMessageSent = !hasBody
        if isTunnel, self.session.supportsExtendedConnect != true {
            // Defer the request until the backend is known to support extended CONNECT (RFC 8441 section 3).
            self.session.deferExtendedConnect(
                self,
                head: UnsafeRawBufferPointer(rebasing: bytes[..<head.headByteCount])
            )
        } else {
            self.session.submitRequest(headerList, from: head.firstHeaderIndex, on: self, hasBody: hasBody)
        }
        return .consumed(head.headByteCount)
    }

    override func submitInterimResponse(_ headerList: OutboundHeaderList) {
        self.session.submit(headerList, on: self, endsStream: false)
    }

    override func submitResponse(_ headerList: OutboundHeaderList, hasBody: Bool) {
        if hasBody { return self.session.submitWithBody(headerList, on: self) }
        // The stream of a malformed request ends with a reset (RFC 9113 section 8.1.1).
        self.session.submit(headerList, on: self, endsStream: self.inboundState != .malformed)
    }

    override func outboundMessageEnded() {
        // On a backend connection, do not end the stream until libnghttp2 has asked for the request body. libnghttp2
        // sends a request's HEADERS after other queued frames, so the frame that ends the stream could otherwise be
        // sent first.
        guard self.delegate?.pendingOutboundBytes == 0, self.session.isServer || self.isAwaitingOutboundBody else {
            return
        }
        // HEADERS are not flow-controlled, so they can end the stream when the window is closed.
        if self.trailers != nil || !self.hasSendWindow { self.submitEndOfStream() }
    }

    /// Ends the outbound message with a HEADERS frame after the body.
    private func submitEndOfStream() {
        let trailers = self.trailers.take()
        // Send no empty HEADERS frame after a malformed request, because RST_STREAM ends that stream.
        if trailers != nil || self.inboundState != .malformed {
            (trailers ?? []).withUnsafeBytes { text in
                let headerList = self.headerList(of: text)
                self.recordGRPCStatus(headerList)
                self.session.submit(headerList, on: self, endsStream: self.inboundState != .malformed)
            }
        }
        self.session.markOutboundMessageSent(self)
    }

    /// libnghttp2's callback for reading the outbound body.
    ///
    /// Returns a byte count up to `maxBytes`, or libnghttp2's deferred or pause code.
    func readOutboundBody(_ maxBytes: Int, _ flags: inout UInt32) -> Int {
        let waiting = self.delegate?.pendingOutboundBytes ?? 0
        guard waiting > 0 || self.outboundState == .complete else {
            self.isAwaitingOutboundBody = true
            return Int(NGHTTP2_ERR_DEFERRED.rawValue)
        }
        guard let count = self.session.dataPayloadSizeThatFits(upTo: min(maxBytes, waiting)) else {
            return Int(NGHTTP2_ERR_PAUSE.rawValue)
        }
        flags |= NGHTTP2_DATA_FLAG_NO_COPY.rawValue
        guard count == waiting, self.outboundState == .complete else { return count }
        flags |= NGHTTP2_DATA_FLAG_EOF.rawValue
        if self.trailers != nil || self.inboundState == .malformed || self.isTunnelAborted {
            flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM.rawValue
        }
        if self.trailers != nil { self.submitEndOfStream() } else { self.session.markOutboundMessageSent(self) }
        return count
    }

    override func resumeOutboundBody() { nghttp2_session_resume_data(self.session.nghttp2Session, self.id) }

    override func replenishReceiveWindow(consumedBytes count: Int) {
        nghttp2_session_consume_stream(self.session.nghttp2Session, self.id, count)
    }

    override func replenishReceiveWindow(consumedBytes count: Int, resizingWindowBy change: Int) {
        nghttp2_session_set_local_window_size(self.session.nghttp2Session, 0, self.id, Int32(self.receiveWindow.size))
        self.replenishReceiveWindow(consumedBytes: count)
    }

    override func resetNow(_ code: HTTP2ErrorCode) { self.session.submitReset(self, code) }

    override var hasSendWindow: Bool {
        // A stream whose request is not yet submitted is not blocked by flow control.
        guard self.id > 0 else { return true }
        return nghttp2_session_get_remote_window_size(self.session.nghttp2Session) > 0
            && nghttp2_session_get_stream_remote_window_size(self.session.nghttp2Session, self.id) != 0
    }
}
