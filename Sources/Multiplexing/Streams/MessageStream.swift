import HTTPWire

/// One stream of a session: a request and its answer, both as text of HTTP/1.1 to the stream's user.
///
/// An abstract base class: each version of HTTP has a subclass, which hands the own message to its library.
package class MessageStream {
    /// How much of the other side's message was received.
    enum Input {
        /// The header section is to come, of a response perhaps another one. Can transition to all others.
        case section
        /// The body is to come. Can transition to ``complete`` and ``refused``.
        case body
        case complete
        /// It was malformed; what still comes is thrown away.
        case refused
    }

    /// How much of the own message was written.
    enum Output {
        /// Nothing but interim responses. Can transition to all others.
        case pending
        /// Can transition to ``complete``.
        case begun
        /// Its end was written; it may wait for the other side's window.
        case complete
    }

    unowned(unsafe) let owner: StreamSession
    /// Set before anything is done with the stream; nil again when it is over and the user knows.
    package var user: (any MessageStreamUser)?
    /// Its index in the session's list.
    var place = 0
    /// Events that its user is to be told.
    var news: StreamNews = []

    // The other side's message.
    var input = Input.section
    private var body = FramedBody.none
    /// The fault of that message, once its user was told.
    package private(set) var fault: (rule: SectionFault, field: String?)?
    /// Bytes of the body that the user keeps and did not use yet.
    private var unusedBytes = 0
    private var window = BodyWindow()

    // The request.
    /// Whether the method is HEAD, so that the answer has no body whatever its fields say.
    var isToHead = false
    package internal(set) var isCall = false
    /// Whether the client asks for another protocol, so that it would take any success for the tunnel (RFC 8441).
    package private(set) var asksForProtocol = false
    /// The key that a backend has to answer for a WebSocket.
    package private(set) var key: WebSocketKey?
    /// The protocol that a backend is asked for.
    var change: ProtocolChange?
    /// Whether the stream is a tunnel for another protocol.
    package internal(set) var isTunnel = false

    /// Names of fields that came marked as never to be put into a compression table.
    ///
    /// Whoever forwards them has to mark them too (RFC 7541 section 6.2.3), so fields of the own message that have these names are.
    package var secretNames: [[UInt8]] = []

    // The own message.
    var output = Output.pending
    var message = WrittenMessage()
    /// Lines of the trailer section, which goes out behind the body.
    var trailers: [UInt8]?
    /// Whether all of it was handed to the library, its end too.
    package internal(set) var isSent = false
    /// Whether a tunnel was left by both sides of the exchange, and whether it broke off.
    var (isLeft, isBroken) = (false, false)
    /// The code that the stream is to be reset with when all was sent that can be; nil for the one that follows from its state.
    var resetCode: HTTP2Code?
    /// Whether the library waits to be told that there is more of the body.
    var isBodyAwaited = false
    /// The call's gRPC status; nil while it is not known.
    package internal(set) var callStatus: Int?
    /// Whether the stream is over, or its reset was written.
    package internal(set) var isOver = false
    /// Whether the library has closed it, and the code that the other side gave; nil while it has not.
    package internal(set) var closeCode: HTTP2Code?

    init(of owner: StreamSession) { self.owner = owner }

    // MARK: What each version of HTTP does in its own way

    /// Sends the head of a request; only at a client's own end.
    func writeRequest(_ bytes: UnsafeRawBufferPointer) -> Written { .broken }

    /// Sends the section of an interim response.
    func submitInterim(_ table: FieldTable) { preconditionFailure("abstract") }

    /// Sends the section of the final response; the library asks for its body later.
    func submitResponse(_ table: FieldTable, hasBody: Bool) { preconditionFailure("abstract") }

    /// The end of the own message was written.
    func messageWasWritten() {}

    /// Lets the library ask for more of the body.
    func resumeBody() { preconditionFailure("abstract") }

    /// Bytes of the other side's body have been used, so that it may send as many more.
    ///
    /// The connection's window was enlarged when the bytes came: so a backend that does not keep up holds up its own stream only.
    func consume(_ count: Int) { preconditionFailure("abstract") }

    /// Lets a client send more at once, since its body flows.
    func widenWindow() { preconditionFailure("abstract") }

    /// Resets the stream without waiting for anything; only at a client's own end.
    func resetNow(_ code: HTTP2Code) { preconditionFailure("abstract") }

    /// Whether the other side has room for a byte of the body.
    var hasWindow: Bool { true }

    // MARK: The other side's message

    /// Whether another section of a response may follow.
    var awaitsHead: Bool { self.input == .section }

    /// A field came that is to be kept out of compression tables.
    func secretArrived(_ name: UnsafeRawBufferPointer) {
        // More fields than are allowed make no message.
        guard self.secretNames.count < self.owner.headLimits.headerFields else { return }
        self.secretNames.append(Array(name))
    }

    /// A client's request begins.
    func requestArrived(_ facts: RequestSection.Facts, head: UnsafeRawBufferPointer, endsStream: Bool) {
        self.isToHead = facts.isHead
        // A client that asks for a tunnel would take the status 200 of a failed gRPC call for success.
        self.isCall = facts.isGRPC && !facts.asksForProtocol
        self.asksForProtocol = facts.asksForProtocol
        self.key = facts.key
        self.begin(head, facts.body, endsStream: endsStream)
    }

    /// A backend's response begins, or an interim response came.
    func responseArrived(head: UnsafeRawBufferPointer, body: FramedBody, isFinal: Bool, endsStream: Bool) {
        if isFinal {
            self.begin(head, body, endsStream: endsStream)
        } else {
            self.user?.keep(head)
            self.tell(.text)
        }
    }

    private func begin(_ head: UnsafeRawBufferPointer, _ body: FramedBody, endsStream: Bool) {
        self.user?.keep(head)
        self.body = body
        // A client's own end has its tunnel once the response grants it.
        if !self.owner.isServer { self.isTunnel = body == .tunnel }
        self.input = endsStream ? .complete : .body
        self.tell(endsStream ? [.text, .complete] : .text)
    }

    /// All fields of a section have come.
    func sectionEnded(_ section: FieldSection, endsStream: Bool) {
        do throws(FieldSection.Fault) {
            try section.finish(self, endsStream: endsStream)
        } catch {
            self.refuse(error)
        }
    }

    /// The other side has ended the stream behind its body.
    func bodyEnded() {
        do throws(SectionFault) {
            try self.messageEnded(trailers: nil)
        } catch {
            self.refuse(FieldSection.Fault(rule: error, field: nil))
        }
    }

    /// A piece of the body came.
    func dataArrived(_ data: UnsafeRawBufferPointer) {
        guard self.input == .body, let user = self.user else {
            if self.input == .section { self.refuse(FieldSection.Fault(rule: .missingPseudoField, field: nil)) }
            self.consume(data.count)
            return
        }
        do throws(SectionFault) {
            try self.body.append(data, to: user)
            self.unusedBytes += data.count
            self.tell(.text)
        } catch {
            self.consume(data.count)
            self.refuse(FieldSection.Fault(rule: error, field: nil))
        }
    }

    /// The message has ended; throws when it is not complete.
    ///
    /// `trailers`: Their lines; nil for none.
    func messageEnded(trailers: UnsafeRawBufferPointer?) throws(SectionFault) {
        guard self.input == .body, let user = self.user else {
            if self.input == .section { throw .missingPseudoField }
            return
        }
        try self.body.end(trailers: trailers, to: user)
        self.input = .complete
        self.tell([.text, .complete])
    }

    /// The message is malformed; the rest of it is ignored.
    func refuse(_ fault: FieldSection.Fault) {
        guard self.input != .refused else { return }
        self.input = .refused
        self.fault = (fault.rule, fault.field)
        self.tell(.fault)
    }

    /// Whether all of the body came that was announced, though perhaps not the stream's end.
    package var isMessageWhole: Bool { self.input == .complete || (self.input == .body && self.body.isWhole) }

    /// Whether the whole message came.
    package var isMessageComplete: Bool { self.input == .complete }

    /// The user has used all that it kept, so the other side may send more.
    package func textWasUsed() {
        let count = self.unusedBytes
        self.unusedBytes = 0
        guard count > 0, self.input == .body, !self.isOver else { return }
        if self.owner.isServer, self.window.use(count) { self.widenWindow() }
        self.consume(count)
    }

    func tell(_ news: StreamNews) { self.owner.tell(self, news) }
}

/// The flow-control window of a request's body on one stream (RFC 9113 section 6.9).
///
/// So a stream holds no more than its window while its backend does not keep up.
struct BodyWindow {
    /// What every stream begins with (RFC 9113 section 6.9.2).
    static let initialSize = 65_535
    /// The window of a body that is being forwarded: 5 MB a second at a round trip of 50 ms.
    static let fullSize = 262_144

    /// Bytes that were forwarded, counted as far as it matters.
    private var used = 0

    /// Counts forwarded bytes; returns whether the body is to have the larger window from now on.
    mutating func use(_ count: Int) -> Bool {
        guard self.used < Self.initialSize else { return false }
        self.used += count
        return self.used >= Self.initialSize
    }
}
