import CNGHTTP2
import HTTPWire

/// A sans-I/O HTTP/2 connection (RFC 9113): it consumes received bytes and produces events and output.
///
/// libnghttp2 handles framing, HPACK (RFC 7541) and stream states. The owner feeds ``receive(_:now:)``, calls
/// ``dispatchEvents()`` to notify stream delegates, and sends what ``produce(into:)`` writes. Confined to one event
/// loop.
package final class HTTP2Session: MultiplexedSession {
    /// The scheme for requests without X-Forwarded-Proto.
    let scheme: StaticString
    private(set) var handle: OpaquePointer?

    /// The section that is being received, and its stream.
    var section: (text: HeaderSection, stream: HTTP2Stream)? {
        didSet { self.fieldReader = self.section.map { Unmanaged.passUnretained($0.text) } }
    }
    /// An unretained reference to the current section, which avoids a retain per header.
    private(set) var fieldReader: Unmanaged<HeaderSection>?

    var allowance = FrameFloodLimiter()

    // Peer settings and state.
    /// The peer's SETTINGS_MAX_CONCURRENT_STREAMS; nil until announced.
    package internal(set) var streamLimit: Int?
    /// Whether the peer supports extended CONNECT (RFC 8441); nil until its SETTINGS arrive.
    package internal(set) var takesTunnels: Bool?
    /// Whether the peer has sent GOAWAY and accepts no new streams.
    package internal(set) var isLeaving = false
    /// The number of acknowledged PINGs.
    package internal(set) var pongs = 0
    /// Extended CONNECT requests waiting for the peer's SETTINGS.
    var held: [(stream: HTTP2Stream, head: [UInt8])] = []

    // Shutdown.
    /// The ID of the last client stream that was accepted.
    package internal(set) var lastStream: Int32 = 0
    /// The code passed to ``end(_:)``; nil if the connection is open or the library closed it.
    package private(set) var endCode: HTTP2ErrorCode?
    /// The client's highest stream ID, and the range of IDs that it skipped most recently.
    private var begun: (last: Int32, leftOut: Range<Int32>) = (-1, 0..<0)
    /// The stream that the peer ended or reset most recently, or -1.
    var lastEnded: Int32 = -1
    /// The type of the last frame received.
    var lastType: UInt8 = 0
    /// Whether further output from the library is discarded.
    private var isMute = false

    // Output.
    var target = UnsafeMutableRawBufferPointer(start: nil, count: 0)
    var written = 0
    /// Whether output remains that did not fit in the buffer.
    package internal(set) var hasMore = false
    /// The part of the library's output that did not fit.
    private var rest = UnsafeRawBufferPointer(start: nil, count: 0)
    /// Frames that are sent without the library's knowledge.
    private var ownFrames: [UInt8] = []
    private var earlyAnswers = EarlyResponseResets()
    private var pings = 0

    /// Creates a session with its initial frames ready for ``produce(into:)``.
    ///
    /// `isSecure` means the connection uses TLS.
    package init(
        _ configuration: HTTP2Configuration,
        isSecure: Bool,
        workspace: HeaderBufferPool
    ) {
        self.scheme = isSecure ? "https" : "http"
        super.init(
            isServer: configuration.isServer,
            headLimits: configuration.headLimits,
            streams: configuration.streams,
            workspace: workspace
        )
        let owner = Unmanaged.passUnretained(self).toOpaque()
        let (callbacks, options) = (NGHTTP2Callbacks.callbacks, NGHTTP2Callbacks.options)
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

    /// Processes bytes from the peer.
    ///
    /// `now` is in monotonic nanoseconds.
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

    /// Creates a stream for an outbound request.
    package func makeStream() -> HTTP2Stream {
        let stream = HTTP2Stream(0, session: self)
        self.keep(stream)
        return stream
    }

    /// Records the ID of a new client stream.
    func noteBeginning(_ id: Int32) {
        if id > self.begun.last + 2 { self.begun.leftOut = (self.begun.last + 2)..<id }
        self.begun.last = id
    }

    /// Whether the client skipped this stream ID and may no longer use it (RFC 9113 section 5.1.1).
    ///
    /// The library ignores HEADERS on such a stream, because it cannot tell them from frames racing with a reset.
    func isLeftOut(_ id: Int32) -> Bool { self.begun.leftOut.contains(id) }

    package override func connectionEnded() {
        self.isMute = true
        self.held = []
        super.connectionEnded()
    }

    // MARK: Shutdown

    /// Whether the connection has nothing more to send, and ignores its input.
    package var isOver: Bool {
        if self.isBroken { return self.ownFrames.isEmpty && self.rest.isEmpty && !self.hasMore }
        return nghttp2_session_want_read(self.handle) == 0 && nghttp2_session_want_write(self.handle) == 0
    }

    /// Whether there is output to write.
    package var hasOutput: Bool {
        nghttp2_session_want_write(self.handle) != 0 || !self.ownFrames.isEmpty || !self.resetsDue.isEmpty
            || !self.rest.isEmpty || self.hasMore
    }

    /// Closes the connection with GOAWAY.
    ///
    /// Further input is ignored, and pending output is sent only for NO_ERROR.
    package func end(_ code: HTTP2ErrorCode) {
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

    /// Sends GOAWAY with the last accepted stream ID, or 2^31 - 1 to allow streams in flight (RFC 9113 section 6.8).
    ///
    /// The frame bypasses the library, which would otherwise ignore in-flight streams that must be served or refused.
    package func sayGoodbye(lastStream: Int32, _ code: HTTP2ErrorCode = .noError) {
        self.ownFrames += [0, 0, 8, 7, 0, 0, 0, 0, 0]
        for number in [UInt32(lastStream), code.rawValue] {
            withUnsafeBytes(of: number.bigEndian) { self.ownFrames += $0 }
        }
    }

    /// Sends a PING to check that the peer is alive.
    package func ping() {
        self.pings += 1
        nghttp2_submit_ping(self.handle, 0, nil)
    }

    /// Handles a PING ACK, which shows that the peer has received everything sent before the PING.
    func pingWasAnswered() {
        self.pongs += 1
        for stream in self.earlyAnswers.take(acknowledged: self.pongs) { self.finishReset(of: stream) }
    }

    // MARK: Output

    /// Writes frames into a buffer with room for at least one 16 KiB frame, and returns the byte count.
    ///
    /// Not reentrant. Call again while ``hasMoreOutput`` is true.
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

    /// Copies as many bytes as fit to the output buffer and keeps the rest in `overflow`.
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
            guard EarlyResponseResets.includes(stream) else {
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
        let usual: HTTP2ErrorCode = stream.input == .refused ? .protocolError : stream.isBroken ? .cancel : .noError
        self.submitReset(stream, stream.resetCode ?? usual)
    }
}
