import CNGHTTP2
import HTTPWire

/// One end of an HTTP/2 connection (RFC 9113) without its socket: it takes received bytes, and produces events and bytes to send.
///
/// libnghttp2 does the framing, HPACK (RFC 7541) and the states. The owner hands over what it read with ``receive(_:now:)``, lets
/// ``tellUsers()`` report the events to the streams' users, and sends what ``produce(into:)`` writes. Only its own event loop may
/// use it.
package final class HTTP2Session: StreamSession {
    /// The scheme of requests that do not say how their client came.
    let scheme: StaticString
    private(set) var handle: OpaquePointer?

    /// The section that is being received, and its stream.
    var section: (text: FieldSection, stream: HTTP2Stream)? {
        didSet { self.fieldReader = self.section.map { Unmanaged.passUnretained($0.text) } }
    }
    /// The same section for each of its fields, which are too many to count a reference each time.
    private(set) var fieldReader: Unmanaged<FieldSection>?

    var allowance = FrameAllowance()

    // What the other side has announced.
    /// The number of streams that it takes at a time; nil until it has announced that.
    package internal(set) var streamLimit: Int?
    /// Whether it takes streams for other protocols (RFC 8441); nil until it has said what it takes.
    package internal(set) var takesTunnels: Bool?
    /// Whether it will take no more streams on this connection.
    package internal(set) var isLeaving = false
    /// Answers to ``ping()`` that came.
    package internal(set) var pongs = 0
    /// Requests for other protocols that wait until the other side has announced whether it takes them.
    var held: [(stream: HTTP2Stream, head: [UInt8])] = []

    // The end.
    /// The last stream that a client began and this end served.
    package internal(set) var lastStream: Int32 = 0
    /// The code by which this end ended the connection; nil when it did not, or when the library did.
    package private(set) var endCode: HTTP2Code?
    /// The highest stream number that a client has used, and the numbers that it skipped last.
    private var begun: (last: Int32, leftOut: Range<Int32>) = (-1, 0..<0)
    /// The stream that the other side has ended or reset last; -1 for none.
    var lastEnded: Int32 = -1
    /// The type of the frame that came last.
    var lastType: UInt8 = 0
    /// Whether further output of the library is thrown away.
    private var isMute = false

    // Output.
    var target = UnsafeMutableRawBufferPointer(start: nil, count: 0)
    var written = 0
    /// Whether there was more output than fit into the memory.
    package internal(set) var hasMore = false
    /// The part of the library's output that did not fit.
    private var rest = UnsafeRawBufferPointer(start: nil, count: 0)
    /// Frames that are sent without the library's knowledge.
    private var ownFrames: [UInt8] = []
    private var earlyAnswers = EarlyAnswers()
    private var pings = 0

    /// A session whose first frames are ready for ``produce(into:)``.
    ///
    /// `isSecure`: Whether the connection speaks TLS.
    package init(
        _ configuration: HTTP2Configuration,
        isSecure: Bool,
        workspace: SectionWorkspace
    ) {
        self.scheme = isSecure ? "https" : "http"
        super.init(
            isServer: configuration.isServer,
            headLimits: configuration.headLimits,
            streams: configuration.streams,
            workspace: workspace
        )
        let owner = Unmanaged.passUnretained(self).toOpaque()
        let (callbacks, options) = (HTTP2Library.callbacks, HTTP2Library.options)
        if self.isServer {
            nghttp2_session_server_new2(&self.handle, callbacks, owner, options)
        } else {
            nghttp2_session_client_new2(&self.handle, callbacks, owner, options)
        }
        let entries = configuration.settings.map {
            nghttp2_settings_entry(settings_id: $0.id.rawValue, value: UInt32($0.value))
        }
        nghttp2_submit_settings(self.handle, 0, entries, entries.count)
        nghttp2_session_set_local_window_size(self.handle, 0, 0, Int32(configuration.connectionWindow))
    }

    deinit { nghttp2_session_del(self.handle) }

    // MARK: Input

    /// Uses bytes of the other side; `now` is in nanoseconds of the monotonic clock.
    package func receive(_ bytes: UnsafeRawBufferPointer, now: UInt64) {
        guard !self.isBroken, let start = bytes.bindMemory(to: UInt8.self).baseAddress else { return }
        self.now = now
        let used = nghttp2_session_mem_recv(self.handle, start, bytes.count)
        guard used < 0, !self.isBroken else { return }
        switch Int32(used) {
        case NGHTTP2_ERR_FLOODED.rawValue: self.end(after: .frames(self.lastType))
        case NGHTTP2_ERR_TOO_MANY_CONTINUATIONS.rawValue: self.end(after: .continuations)
        case NGHTTP2_ERR_BAD_CLIENT_MAGIC.rawValue: self.end(.protocolError)
        default: self.end(.internalError)
        }
    }

    // MARK: Streams

    /// A stream for a request that this end is about to write.
    package func makeStream() -> HTTP2Stream {
        let stream = HTTP2Stream(0, session: self)
        self.keep(stream)
        return stream
    }

    /// A client begins a stream.
    func noteBeginning(_ id: Int32) {
        if id > self.begun.last + 2 { self.begun.leftOut = (self.begun.last + 2)..<id }
        self.begun.last = id
    }

    /// Whether a client has skipped a stream's number, so that it may not use that any more (RFC 9113 section 5.1.1).
    ///
    /// The library ignores a section on such a stream, since it cannot tell it from one that crosses a reset.
    func isLeftOut(_ id: Int32) -> Bool { self.begun.leftOut.contains(id) }

    package override func connectionEnded() {
        self.isMute = true
        self.held = []
        super.connectionEnded()
    }

    // MARK: The end

    /// Whether the connection has nothing more to send, and ignores its input.
    package var isOver: Bool {
        if self.isBroken { return self.ownFrames.isEmpty && self.rest.isEmpty && !self.hasMore }
        return nghttp2_session_want_read(self.handle) == 0 && nghttp2_session_want_write(self.handle) == 0
    }

    /// Whether there is something to be written.
    package var hasOutput: Bool {
        nghttp2_session_want_write(self.handle) != 0 || !self.ownFrames.isEmpty || !self.resetsDue.isEmpty
            || !self.rest.isEmpty || self.hasMore
    }

    /// Ends the connection with a code: further input is ignored, and earlier output is still sent only where there is no error.
    package func end(_ code: HTTP2Code) {
        guard !self.isBroken else { return }
        self.isBroken = true
        self.isMute = code != .noError
        self.endCode = code
        self.sayGoodbye(lastStream: self.lastStream, code)
    }

    override func end(after abuse: ClientAbuse) {
        if !self.isBroken { self.abuse = abuse }
        self.end(.enhanceYourCalm)
    }

    /// Sends GOAWAY with the last stream that is served; 2^31 - 1 for any that is on its way (RFC 9113 section 6.8).
    ///
    /// The library does not know of this frame: otherwise it would ignore streams that a client began before it got it, which are
    /// served or refused here.
    package func sayGoodbye(lastStream: Int32, _ code: HTTP2Code = .noError) {
        self.ownFrames += [0, 0, 8, 7, 0, 0, 0, 0, 0]
        for number in [UInt32(lastStream), code.rawValue] {
            withUnsafeBytes(of: number.bigEndian) { self.ownFrames += $0 }
        }
    }

    /// Sends a PING, to find out whether the other side is there.
    package func ping() {
        self.pings += 1
        nghttp2_submit_ping(self.handle, 0, nil)
    }

    /// The other side has acknowledged a PING, and with it all that was sent before.
    func pingWasAnswered() {
        self.pongs += 1
        for stream in self.earlyAnswers.take(acknowledged: self.pongs) { self.finishReset(of: stream) }
    }

    // MARK: Output

    /// Writes frames into memory that holds a frame of 16 KiB at least, and returns how many bytes they take.
    ///
    /// Called when nothing else uses the session; ``hasMore`` says whether to call it again.
    package func produce(into target: UnsafeMutableRawBufferPointer) -> Int {
        self.target = target
        self.written = 0
        self.hasMore = false
        if !self.rest.isEmpty { self.take(self.rest) }
        while !self.hasMore, !self.isMute {
            var bytes: UnsafePointer<UInt8>?
            let count = nghttp2_session_mem_send(self.handle, &bytes)
            if count > 0 {
                self.take(UnsafeRawBufferPointer(start: bytes, count: count))
            } else if count < 0 {
                self.end(.internalError)
            } else if self.hasMore || !self.submitResetsDue() {
                break
            }
        }
        if !self.hasMore, !self.ownFrames.isEmpty, target.count - self.written >= self.ownFrames.count {
            self.ownFrames.withUnsafeBytes { self.take($0) }
            self.ownFrames = []
        } else if !self.ownFrames.isEmpty {
            self.hasMore = true
        }
        self.target = UnsafeMutableRawBufferPointer(start: nil, count: 0)
        return self.written
    }

    /// Copies as much as there is room for.
    func take(_ bytes: UnsafeRawBufferPointer) {
        let count = min(bytes.count, self.target.count - self.written)
        if count > 0 {
            UnsafeMutableRawBufferPointer(rebasing: self.target[self.written...])
                .copyMemory(from: UnsafeRawBufferPointer(rebasing: bytes[..<count]))
            self.written += count
        }
        self.rest = UnsafeRawBufferPointer(rebasing: bytes[count...])
        if !self.rest.isEmpty { self.hasMore = true }
    }

    /// Resets the streams that are due; returns whether there were any.
    private func submitResetsDue() -> Bool {
        guard !self.resetsDue.isEmpty else { return false }
        let streams = self.resetsDue
        self.resetsDue = []
        let earlier = self.pings
        for case let stream as HTTP2Stream in streams where stream.closeCode == nil {
            guard EarlyAnswers.includes(stream) else {
                self.finishReset(of: stream)
                continue
            }
            if self.pings == earlier { self.ping() }
            self.earlyAnswers.add(stream, behind: self.pings)
        }
        return true
    }

    private func finishReset(of stream: HTTP2Stream) {
        stream.isOver = true
        let usual: HTTP2Code = stream.input == .refused ? .protocolError : stream.isBroken ? .cancel : .noError
        self.submitReset(stream, stream.resetCode ?? usual)
    }
}
