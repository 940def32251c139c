import CQUIC
import HTTPWire

/// A stream of a client's HTTP/3 connection.
final class HTTP3Stream: MessageStream {
    /// The maximum number of body bytes passed to the library at once.
    private static let pieceMax = 16_384

    let id: Int64
    private unowned(unsafe) let session: HTTP3Session
    /// The section being received, or waiting for ``deliverPendingHead(endsStream:)``.
    private var section: HeaderSection?
    /// The section's size so far, including per-header overhead.
    private var sectionSize = 0
    private var isHeadUnsettled = false
    /// Body chunks retained for retransmission, oldest first.
    private var pieces: [UnsafeMutableRawBufferPointer] = []
    /// The acknowledged bytes of the first chunk.
    private var acknowledged = 0
    private var isForgotten = false

    init(_ id: Int64, session: HTTP3Session) {
        self.id = id
        self.session = session
        super.init(of: session)
        let section = session.workspace.takeRequest()
        section.begin(limit: session.headLimits.headerSize)
        self.section = section
    }

    deinit { for piece in self.pieces { piece.deallocate() } }

    // MARK: The request

    /// Adds a header.
    ///
    /// Returns false if the section is so large that the connection is closed.
    func fieldArrived(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, isSecret: Bool) -> Bool {
        self.sectionSize += name.count + value.count + HeadLimits.fieldOverhead
        guard self.sectionSize <= self.session.configuration.abusiveSectionSize else {
            self.session.end(after: .fields)
            return false
        }
        self.section?.fieldArrived(name, value)
        if isSecret { self.secretArrived(name) }
        return true
    }

    func fieldsEnded(endsStream: Bool) {
        guard self.input == .section else { return self.finishSection(endsStream: true) }
        // FIN may arrive separately from the headers. Without waiting, such a GET would appear to have a body.
        self.isHeadUnsettled = true
        if endsStream { self.settleHead(endsStream: true) } else { self.session.unsettled.append(self) }
    }

    /// Passes the buffered head to the delegate.
    func settleHead(endsStream: Bool) {
        guard self.isHeadUnsettled else { return }
        self.isHeadUnsettled = false
        self.finishSection(endsStream: endsStream)
    }

    private func finishSection(endsStream: Bool) {
        guard let section = self.section.take() else { return }
        if self.closeCode == nil { self.sectionEnded(section, endsStream: endsStream) }
        self.session.workspace.giveBack(section)
    }

    func beginTrailers() {
        self.settleHead(endsStream: false)
        let section = self.session.workspace.takeTrailers()
        section.begin(self.session.headLimits)
        (self.section, self.sectionSize) = (section, 0)
    }

    func bodyArrived(_ data: UnsafeRawBufferPointer) {
        self.settleHead(endsStream: false)
        if self.closeCode == nil { self.dataArrived(data) }
    }

    func requestEnded() {
        self.settleHead(endsStream: true)
        if self.closeCode == nil { self.bodyEnded() }
    }

    func requestBroke(isMalformed: Bool) {
        if isMalformed {
            self.input = .refused
        } else if self.input == .complete || self.output == .complete {
            // A client that has its response may reset its sending side and keep reading (RFC 9114 section 4.1).
            return
        } else {
            quic_reset(self.session.handle, self.id, HTTP3ErrorCode.requestCancelled.rawValue)
        }
        self.session.streamClosed(self, .cancel)
    }

    override func consume(_ count: Int) { self.session.use { quic_grant($0, self.id, UInt(count)) } }

    override func widenWindow() { self.consume(StreamReceiveWindow.fullSize - StreamReceiveWindow.initialSize) }

    // MARK: The response

    override func submitInterim(_ table: OutboundHeaderList) {
        self.session.use { quic_submit_interim($0, self.id, table.fields, UInt(table.count)) }
    }

    override func submitResponse(_ table: OutboundHeaderList, hasBody: Bool) {
        table.protect(self.secretNames)
        self.session.use { quic_submit_response($0, self.id, table.fields, UInt(table.count), hasBody) }
    }

    override func resumeBody() { self.session.use { quic_resume($0, self.id) } }

    /// The library's callback for the next body chunk.
    func bodyWanted(_ piece: inout quic_bytes) -> quic_body {
        guard self.closeCode == nil, let user = self.user else { return .goes_on }
        let waiting = user.waitingBytes
        let isHeldUp = !self.pieces.isEmpty && self.session.unacknowledged >= HTTP3Configuration.unacknowledgedMax
        let count = isHeldUp ? 0 : min(waiting, Self.pieceMax)
        if count > 0 {
            let copy = UnsafeMutableRawBufferPointer.allocate(byteCount: count, alignment: 1)
            user.takeWaiting(into: copy)
            self.pieces.append(copy)
            self.session.unacknowledged += count
            piece = quic_bytes(UnsafeRawBufferPointer(copy))
            self.tell(.room)
        }
        guard count == waiting, self.output == .complete else {
            self.isBodyAwaited = count == 0
            return .goes_on
        }
        defer { self.session.wasSent(self) }
        guard let trailers = self.trailers.take() else { return .ends }
        trailers.withUnsafeBytes { text in
            let table = self.table(of: text)
            quic_submit_trailers(self.session.handle, self.id, table.fields, UInt(table.count))
        }
        return .ends_with_trailers
    }

    /// Releases body bytes that the client has acknowledged.
    func acknowledge(_ count: Int) {
        self.acknowledged += count
        var done = 0
        while done < self.pieces.count, self.pieces[done].count <= self.acknowledged {
            self.acknowledged -= self.pieces[done].count
            self.release(self.pieces[done])
            done += 1
        }
        self.pieces.removeFirst(done)
        if done > 0 { self.flush() }
    }

    private func release(_ piece: UnsafeMutableRawBufferPointer) {
        self.session.unacknowledged -= piece.count
        piece.deallocate()
    }

    // MARK: Closing

    /// Resets the stream, or only its request side if the response was sent in full.
    func finishReset() {
        guard !self.isForgotten else { return }
        let code = self.resetCode ?? .noError
        if self.isSent, code == .noError {
            let reason: HTTP3ErrorCode = self.input == .refused ? .messageError : .noError
            quic_stop_reading(self.session.handle, self.id, reason.rawValue)
        } else {
            quic_reset(self.session.handle, self.id, HTTP3ErrorCode(code).rawValue)
        }
        // Do not wait for the libraries to close the stream: the client may never acknowledge the reset.
        if self.isOver { self.session.streamClosed(self, code) }
    }

    /// Handles the libraries closing the stream.
    func wasClosed() {
        self.isForgotten = true
        for piece in self.pieces { self.release(piece) }
        self.pieces = []
        self.session.streamClosed(self, self.isSent ? .noError : .cancel)
        self.session.forget(self)
    }
}
