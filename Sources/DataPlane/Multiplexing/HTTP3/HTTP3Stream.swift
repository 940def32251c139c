import CQUIC
import HTTPWire

/// A stream of a client's HTTP/3 connection.
final class HTTP3Stream: MultiplexedHTTPStream {
    /// The maximum number of body bytes passed to the HTTP/3 library at once.
    private static let maxChunkSize = 16_384

    let id: Int64
    private unowned(unsafe) let session: HTTP3Session
    /// The header or trailer section being received, or waiting for ``deliverPendingHead(endsStream:)``.
    private var inboundHeaderSection: HeaderSection?
    /// The size in bytes of the header section received so far, including per-header overhead.
    private var headerSectionSize = 0
    private(set) var isHeadPending = false
    /// Body chunks retained for retransmission, oldest first.
    private var unacknowledgedChunks: [UnsafeMutableRawBufferPointer] = []
    /// The number of bytes that the client has acknowledged in the oldest unacknowledged chunk.
    private var ackedBytesInOldestChunk = 0
    private var isClosedByQUICLibrary = false
    /// The RFC 9218 priority urgency that the client had requested when the response began.
    private var requestedUrgency: UInt8?

    init(_ id: Int64, session: HTTP3Session) {
        self.id = id
        self.session = session
        super.init(of: session)
        let section = session.bufferPool.borrowRequestSection()
        section.begin(sizeLimit: session.headLimits.headerSize)
        self.inboundHeaderSection = section
    }

    deinit { for chunk in self.unacknowledgedChunks { chunk.deallocate() } }

    // MARK: The request

    /// Adds a received header to the current header section.
    ///
    /// Returns false if the section is so large that the connection is closed.
    func headerArrived(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, isSensitive: Bool) -> Bool {
        self.headerSectionSize += name.count + value.count + HeadLimits.headerOverhead
        guard self.headerSectionSize <= self.session.configuration.connectionFatalHeaderSectionSize else {
            self.session.closeConnection(forAbuse: .oversizedHeaders)
            return false
        }
        self.inboundHeaderSection?.headerArrived(name, value)
        if isSensitive { self.recordSensitiveHeader(name) }
        return true
    }

    func headersEnded(endsStream: Bool) {
        guard self.inboundState == .section else { return self.finishHeaderSection(endsStream: true) }
        // Buffer the request head, because the stream's FIN may arrive separately. A GET delivered before its FIN would
        // appear to have a body.
        self.isHeadPending = true
        if endsStream {
            self.deliverPendingHead(endsStream: true)
        } else {
            self.session.bufferRequestHead(
                of: self,
                expectsFIN: (self.inboundHeaderSection as? RequestHeaderSection)?.isBodyUnlikely == true
            )
        }
    }

    /// Passes the buffered request head to the stream's delegate.
    func deliverPendingHead(endsStream: Bool) {
        guard self.isHeadPending else { return }
        self.isHeadPending = false
        self.finishHeaderSection(endsStream: endsStream)
    }

    private func finishHeaderSection(endsStream: Bool) {
        guard let section = self.inboundHeaderSection.take() else { return }
        if self.closeErrorCode == nil { self.headerSectionEnded(section, endsStream: endsStream) }
        self.session.bufferPool.release(section)
    }

    func beginTrailers() {
        self.deliverPendingHead(endsStream: false)
        let section = self.session.bufferPool.borrowTrailerSection()
        section.begin(self.session.headLimits)
        (self.inboundHeaderSection, self.headerSectionSize) = (section, 0)
    }

    func bodyArrived(_ data: UnsafeRawBufferPointer) {
        self.deliverPendingHead(endsStream: false)
        if self.closeErrorCode == nil { self.dataArrived(data) }
    }

    func requestEnded() {
        self.session.delayAck()
        self.deliverPendingHead(endsStream: true)
        if self.closeErrorCode == nil { self.bodyEnded() }
    }

    func requestAborted(isMalformed: Bool) {
        if isMalformed {
            self.inboundState = .malformed
        } else if self.inboundState == .complete || self.outboundState == .complete {
            // A client that has its response may reset its sending side and keep reading (RFC 9114 section 4.1).
            return
        } else {
            quic_reset(self.session.quicConnection, self.id, HTTP3ErrorCode.requestCancelled.rawValue)
        }
        self.session.streamClosed(self, .cancel)
    }

    override func replenishReceiveWindow(consumedBytes count: Int) {
        self.session.withQUICConnection { quic_grant($0, self.id, UInt(count)) }
    }

    override func replenishReceiveWindow(consumedBytes count: Int, resizingWindowBy change: Int) {
        self.replenishReceiveWindow(consumedBytes: count + change)
    }

    // MARK: The response

    /// Passes this response's RFC 9218 urgency, as adjusted by the session's scheduler, to the HTTP/3 library.
    func applyPriorityUrgency() {
        guard let requested = self.requestedUrgency else { return }
        quic_set_urgency(
            self.session.quicConnection,
            self.id,
            self.session.priorityScheduler.effectiveUrgency(for: requested)
        )
    }

    private func initializeUrgencyIfNeeded() {
        guard self.requestedUrgency == nil else { return }
        self.requestedUrgency = quic_urgency(self.session.quicConnection, self.id)
        self.applyPriorityUrgency()
    }

    override func submitInterimResponse(_ headerList: OutboundHeaderList) {
        self.initializeUrgencyIfNeeded()
        self.session.withQUICConnection { quic_submit_interim($0, self.id, headerList.headers, UInt(headerList.count)) }
    }

    override func submitResponse(_ headerList: OutboundHeaderList, hasBody: Bool) {
        self.initializeUrgencyIfNeeded()
        headerList.markNeverIndexed(self.sensitiveHeaderNames)
        self.session.withQUICConnection {
            quic_submit_response($0, self.id, headerList.headers, UInt(headerList.count), hasBody)
        }
    }

    override func resumeOutboundBody() { self.session.withQUICConnection { quic_resume($0, self.id) } }

    /// The HTTP/3 library's callback for the next chunk of the response body.
    func readOutboundBody(_ chunk: inout quic_bytes) -> quic_body {
        guard self.closeErrorCode == nil, let delegate = self.delegate else { return .goes_on }
        let waiting = delegate.pendingOutboundBytes
        let isBlocked =
            !self.unacknowledgedChunks.isEmpty
            && self.session.unacknowledgedBytes >= HTTP3Configuration.maxUnacknowledgedBytes
        let count = isBlocked ? 0 : min(waiting, Self.maxChunkSize)
        if count > 0 {
            let copy = UnsafeMutableRawBufferPointer.allocate(byteCount: count, alignment: 1)
            delegate.drainOutbound(into: copy)
            self.unacknowledgedChunks.append(copy)
            self.session.unacknowledgedBytes += count
            chunk = quic_bytes(UnsafeRawBufferPointer(copy))
            self.enqueueEvents(.writable)
        }
        guard count == waiting, self.outboundState == .complete else {
            self.isAwaitingOutboundBody = count == 0
            return .goes_on
        }
        defer { self.session.markOutboundMessageSent(self) }
        guard let trailers = self.trailers.take() else { return .ends }
        trailers.withUnsafeBytes { text in
            let headerList = self.headerList(of: text)
            quic_submit_trailers(self.session.quicConnection, self.id, headerList.headers, UInt(headerList.count))
        }
        return .ends_with_trailers
    }

    /// Releases body bytes that the client has acknowledged.
    func releaseAcknowledgedBytes(_ count: Int) {
        self.ackedBytesInOldestChunk += count
        var done = 0
        while done < self.unacknowledgedChunks.count,
            self.unacknowledgedChunks[done].count <= self.ackedBytesInOldestChunk
        {
            self.ackedBytesInOldestChunk -= self.unacknowledgedChunks[done].count
            self.release(self.unacknowledgedChunks[done])
            done += 1
        }
        self.unacknowledgedChunks.removeFirst(done)
        if done > 0 { self.flush() }
    }

    private func release(_ chunk: UnsafeMutableRawBufferPointer) {
        self.session.unacknowledgedBytes -= chunk.count
        chunk.deallocate()
    }

    // MARK: Closing

    /// Resets the stream, or only its request side if the response was sent in full.
    func finishReset() {
        guard !self.isClosedByQUICLibrary else { return }
        let code = self.pendingResetCode ?? .noError
        if self.isOutboundMessageSent, code == .noError {
            let reason: HTTP3ErrorCode = self.inboundState == .malformed ? .messageError : .noError
            quic_stop_reading(self.session.quicConnection, self.id, reason.rawValue)
        } else {
            quic_reset(self.session.quicConnection, self.id, HTTP3ErrorCode(code).rawValue)
        }
        // Do not wait for the libraries to close the stream: the client may never acknowledge the reset.
        if self.isClosedOrReset { self.session.streamClosed(self, code) }
    }

    /// Called when the QUIC and HTTP/3 libraries have closed the stream.
    func handleClosedByLibrary() {
        self.isClosedByQUICLibrary = true
        for chunk in self.unacknowledgedChunks { self.release(chunk) }
        self.unacknowledgedChunks = []
        self.session.streamClosed(self, self.isOutboundMessageSent ? .noError : .cancel)
        self.session.releaseRetainedStream(self)
    }
}
