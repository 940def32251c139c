import CQUIC
import HTTPWire

/// A stream of a client's HTTP/3 connection.
final class HTTP3Stream: MessageStream {
    /// Bytes of the body that the library gets at once, at most.
    private static let pieceMax = 16_384

    let id: Int64
    private unowned(unsafe) let session: HTTP3Session
    /// The section that is being received, or that waits for ``settleHead(endsStream:)``.
    private var section: FieldSection?
    /// Its size so far, as the protocol counts it.
    private var sectionSize = 0
    private var isHeadUnsettled = false
    /// Pieces of the body that the library may have to send again, the oldest first.
    private var pieces: [UnsafeMutableRawBufferPointer] = []
    /// Bytes of the first of them that were acknowledged.
    private var acknowledged = 0
    /// Whether the libraries have forgotten the stream.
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

    /// Returns false when the section has become so long that the connection ends.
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
        // The end of a stream may come apart from its head. Without this wait such a GET would seem to have a body.
        self.isHeadUnsettled = true
        if endsStream { self.settleHead(endsStream: true) } else { self.session.unsettled.append(self) }
    }

    /// Gives the user a head that has waited to see whether a body follows.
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
            // A client that has its answer stops sending by a reset, and still reads the rest (RFC 9114 section 4.1).
            return
        } else {
            quic_reset(self.session.handle, self.id, HTTP3Code.requestCancelled.rawValue)
        }
        self.session.streamClosed(self, .cancel)
    }

    override func consume(_ count: Int) { self.session.use { quic_grant($0, self.id, UInt(count)) } }

    override func widenWindow() { self.consume(BodyWindow.fullSize - BodyWindow.initialSize) }

    // MARK: The answer

    override func submitInterim(_ table: FieldTable) {
        self.session.use { quic_submit_interim($0, self.id, table.fields, UInt(table.count)) }
    }

    override func submitResponse(_ table: FieldTable, hasBody: Bool) {
        table.protect(self.secretNames)
        self.session.use { quic_submit_response($0, self.id, table.fields, UInt(table.count), hasBody) }
    }

    override func resumeBody() { self.session.use { quic_resume($0, self.id) } }

    /// Called by the library for the next piece of the body.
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

    /// The client has so many more bytes of the body.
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

    // MARK: The end

    /// Resets the stream; of one whose answer was sent whole, only the request.
    func finishReset() {
        guard !self.isForgotten else { return }
        let code = self.resetCode ?? .noError
        if self.isSent, code == .noError {
            let reason: HTTP3Code = self.input == .refused ? .messageError : .noError
            quic_stop_reading(self.session.handle, self.id, reason.rawValue)
        } else {
            quic_reset(self.session.handle, self.id, HTTP3Code(code).rawValue)
        }
        // The libraries close it when the client has acknowledged that, which it need never do.
        if self.isOver { self.session.streamClosed(self, code) }
    }

    /// The libraries have closed the stream.
    func wasClosed() {
        self.isForgotten = true
        for piece in self.pieces { self.release(piece) }
        self.pieces = []
        self.session.streamClosed(self, self.isSent ? .noError : .cancel)
        self.session.forget(self)
    }
}
