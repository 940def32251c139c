import CNGHTTP2
import HTTPWire

/// A sans-I/O HTTP/2 connection (RFC 9113): it consumes received bytes and produces events and output.
///
/// libnghttp2 handles framing, HPACK (RFC 7541) and stream states. The owner feeds ``receive(_:now:)``, calls
/// ``dispatchEvents()`` to notify stream delegates, and sends what ``writeOutput(into:)`` writes. Confined to one event
/// loop.
package final class HTTP2Session: MultiplexedSession {
    /// The `:scheme` of outbound requests that have no X-Forwarded-Proto header.
    let defaultScheme: StaticString
    private(set) var nghttp2Session: OpaquePointer?
    let allocator = NGHTTP2Allocator()

    /// The header or trailer section being received, and its stream.
    var inboundHeaderSection: (text: HeaderSection, stream: HTTP2Stream)? {
        didSet { self.unretainedHeaderSection = self.inboundHeaderSection.map { Unmanaged.passUnretained($0.text) } }
    }
    /// An unretained reference to the header section being received, which avoids a retain per header.
    private(set) var unretainedHeaderSection: Unmanaged<HeaderSection>?

    var floodLimiter = FrameFloodLimiter()
    /// Whether to buffer the head of a request such as a GET until END_STREAM, so that it does not appear to have a
    /// body.
    ///
    /// The stream's delegate gets ``StreamEvents/headPending`` and must limit the wait.
    package var buffersHeadUntilEndStream = false

    /// The peer's SETTINGS_MAX_CONCURRENT_STREAMS; nil until announced.
    package internal(set) var peerMaxConcurrentStreams: Int?
    /// Whether the peer supports extended CONNECT (RFC 8441); nil until its SETTINGS arrive.
    package internal(set) var supportsExtendedConnect: Bool?
    /// The highest stream ID that the peer may have processed according to its GOAWAY; nil before a GOAWAY.
    package internal(set) var peerLastStreamID: Int32?
    package var hasReceivedGoAway: Bool { self.peerLastStreamID != nil }
    /// The number of acknowledged PINGs.
    package internal(set) var pingAckCount = 0
    /// Extended CONNECT requests waiting for the peer's SETTINGS.
    var deferredExtendedConnects: [(stream: HTTP2Stream, head: [UInt8])] = []

    /// The ID of the last client stream that was accepted.
    package internal(set) var lastAcceptedStreamID: Int32 = 0
    /// The GOAWAY error code with which Apus closed the connection; nil if it is open or libnghttp2 closed it.
    package private(set) var goAwayCode: HTTP2ErrorCode?
    /// The client's highest stream ID, and the range of IDs that it skipped most recently.
    private var clientStreamIDs: (last: Int32, skipped: Range<Int32>) = (-1, 0..<0)
    /// The stream that the peer ended or reset most recently, or -1.
    var lastEndedStreamID: Int32 = -1
    /// The type of the last frame received.
    var lastFrameType: UInt8 = 0
    /// Whether further output from libnghttp2 is discarded.
    private var discardsOutput = false

    // The buffer that outbound frames are currently being serialized into.
    var outputBuffer = UnsafeMutableRawBufferPointer(start: nil, count: 0)
    var bytesWritten = 0
    /// The address of the buffer into which libnghttp2 serialized the most recent frame.
    private(set) var lastSerializedFramePointer: UnsafeRawPointer?
    /// Whether output remains that did not fit in the buffer.
    package internal(set) var hasMoreOutput = false
    /// The serialized frames from libnghttp2 that did not fit in the output buffer.
    private var unwrittenFrameBytes = UnsafeRawBufferPointer(start: nil, count: 0)
    /// Serialized frames, such as GOAWAY, that bypass libnghttp2.
    private var framesBypassingNGHTTP2: [UInt8] = []
    private var deferredStreamResets = DeferredStreamResets()
    private var sentPingCount = 0
    private var roundTripMeter = PingRTTMeter()

    /// Creates a session with its initial frames ready for ``writeOutput(into:)``.
    ///
    /// `isSecure` means the connection uses TLS.
    package init(
        _ configuration: HTTP2Configuration,
        isSecure: Bool,
        bufferPool: HeaderBufferPool
    ) {
        self.defaultScheme = isSecure ? "https" : "http"
        super.init(
            isServer: configuration.isServer,
            headLimits: configuration.headLimits,
            streams: configuration.maxConcurrentStreams,
            bufferPool: bufferPool
        )
        let owner = Unmanaged.passUnretained(self).toOpaque()
        let (callbacks, options) = (NGHTTP2Callbacks.callbacks, NGHTTP2Callbacks.options)
        if self.isServer {
            self.allocator.createSession {
                nghttp2_session_server_new3(&self.nghttp2Session, callbacks, owner, options, $0)
            }
        } else {
            nghttp2_session_client_new2(&self.nghttp2Session, callbacks, owner, options)
        }
        let entries = configuration.settings.map {
            nghttp2_settings_entry(settings_id: $0.id.rawValue, value: UInt32($0.value))
        }
        for (id, value) in configuration.settings where id == .initialWindow { self.initialStreamWindow = value }
        nghttp2_submit_settings(self.nghttp2Session, 0, entries, entries.count)
        nghttp2_session_set_local_window_size(self.nghttp2Session, 0, 0, Int32(configuration.connectionWindow))
    }

    deinit { nghttp2_session_del(self.nghttp2Session) }

    // MARK: Input

    /// Processes bytes from the peer.
    ///
    /// `now` is in monotonic nanoseconds.
    package func receive(_ bytes: UnsafeRawBufferPointer, now: UInt64) {
        guard !self.ignoresInput, let start = bytes.bindMemory(to: UInt8.self).baseAddress else { return }
        self.now = now
        let used = nghttp2_session_mem_recv(self.nghttp2Session, start, bytes.count)
        guard used < 0, !self.ignoresInput else { return }
        switch Int32(used) {
        case NGHTTP2_ERR_FLOODED.rawValue: self.closeConnection(forAbuse: .frameFlood(self.lastFrameType))
        case NGHTTP2_ERR_TOO_MANY_CONTINUATIONS.rawValue: self.closeConnection(forAbuse: .continuationFlood)
        case NGHTTP2_ERR_BAD_CLIENT_MAGIC.rawValue: self.closeConnection(with: .protocolError)
        default: self.closeConnection(with: .internalError)
        }
    }

    // MARK: Flow control

    override var roundTripTime: UInt64? { self.roundTripMeter.roundTripTime }

    override var maxStreamWindow: Int { HTTP2Configuration.maxStreamWindow }

    /// Counts received body bytes, and measures the round-trip time when that is due.
    func measureRoundTrip(afterReceiving byteCount: Int) {
        guard self.receiveWindowBudget != nil else { return }
        if self.roundTripMeter.shouldSendPing(
            afterReceiving: byteCount,
            pingSequence: self.sentPingCount + 1,
            now: self.now
        ) {
            self.ping()
        }
    }

    // MARK: Streams

    /// Creates a stream for an outbound request.
    package func makeStream() -> HTTP2Stream {
        let stream = HTTP2Stream(0, session: self)
        self.register(stream)
        return stream
    }

    /// Records the ID of a new client stream.
    func recordStreamID(_ id: Int32) {
        if id > self.clientStreamIDs.last + 2 { self.clientStreamIDs.skipped = (self.clientStreamIDs.last + 2)..<id }
        self.clientStreamIDs.last = id
    }

    /// Whether the client skipped this stream ID and may no longer use it (RFC 9113 section 5.1.1).
    ///
    /// libnghttp2 ignores HEADERS on such a stream, because it cannot tell them from frames racing with a reset.
    func isSkippedStreamID(_ id: Int32) -> Bool { self.clientStreamIDs.skipped.contains(id) }

    package override func connectionEnded() {
        self.discardsOutput = true
        self.deferredExtendedConnects = []
        super.connectionEnded()
    }

    // MARK: Shutdown

    /// Whether the connection has nothing more to send, and ignores its input.
    package var isTerminated: Bool {
        if self.ignoresInput {
            return self.framesBypassingNGHTTP2.isEmpty && self.unwrittenFrameBytes.isEmpty && !self.hasMoreOutput
        }
        return nghttp2_session_want_read(self.nghttp2Session) == 0
            && nghttp2_session_want_write(self.nghttp2Session) == 0
    }

    /// Whether there is output to write.
    package var hasOutput: Bool {
        nghttp2_session_want_write(self.nghttp2Session) != 0 || !self.framesBypassingNGHTTP2.isEmpty
            || !self.pendingResets.isEmpty
            || !self.unwrittenFrameBytes.isEmpty || self.hasMoreOutput
    }

    /// Closes the connection with GOAWAY.
    ///
    /// Further input is ignored, and pending output is sent only for NO_ERROR.
    package func closeConnection(with code: HTTP2ErrorCode) {
        guard !self.ignoresInput else { return }
        self.ignoresInput = true
        self.discardsOutput = code != .noError
        self.goAwayCode = code
        self.sendGoAway(lastAcceptedStreamID: self.lastAcceptedStreamID, code)
    }

    override func closeConnection(forAbuse abuse: ProtocolAbuseKind) {
        if !self.ignoresInput { self.detectedAbuse = abuse }
        self.closeConnection(with: .enhanceYourCalm)
    }

    /// Sends GOAWAY with the last accepted stream ID, or 2^31 - 1 to allow streams in flight (RFC 9113 section 6.8).
    ///
    /// The frame bypasses libnghttp2, which would otherwise ignore in-flight streams that must be served or refused.
    package func sendGoAway(lastAcceptedStreamID: Int32, _ code: HTTP2ErrorCode = .noError) {
        self.framesBypassingNGHTTP2 += [0, 0, 8, 7, 0, 0, 0, 0, 0]
        for number in [UInt32(lastAcceptedStreamID), code.rawValue] {
            withUnsafeBytes(of: number.bigEndian) { self.framesBypassingNGHTTP2 += $0 }
        }
    }

    /// Sends a PING to check that the peer is alive.
    package func ping() {
        self.sentPingCount += 1
        nghttp2_submit_ping(self.nghttp2Session, 0, nil)
    }

    /// Handles a PING ACK, which shows that the peer has received everything sent before the PING.
    func pingAcknowledged() {
        self.pingAckCount += 1
        if self.roundTripMeter.completeMeasurement(ackedPing: self.pingAckCount, now: self.now) {
            nghttp2_session_set_local_window_size(
                self.nghttp2Session,
                0,
                0,
                Int32(HTTP2Configuration.maxConnectionWindow)
            )
        }
        for stream in self.deferredStreamResets.takeStreamsToReset(pingAckCount: self.pingAckCount) {
            self.finishReset(of: stream)
        }
    }

    // MARK: Output

    /// Writes frames into a buffer with room for at least one 16 KiB frame, and returns the byte count.
    ///
    /// Not reentrant. Call again while ``hasMoreOutput`` is true.
    package func writeOutput(into target: UnsafeMutableRawBufferPointer) -> Int {
        self.outputBuffer = target
        self.bytesWritten = 0
        self.hasMoreOutput = false
        if !self.unwrittenFrameBytes.isEmpty { self.appendOutput(self.unwrittenFrameBytes) }
        while !self.hasMoreOutput, !self.discardsOutput {
            var bytes: UnsafePointer<UInt8>?
            let count = nghttp2_session_mem_send(self.nghttp2Session, &bytes)
            if count > 0 {
                self.lastSerializedFramePointer = UnsafeRawPointer(bytes)
                self.appendOutput(UnsafeRawBufferPointer(start: bytes, count: count))
            } else if count < 0 {
                self.closeConnection(with: .internalError)
            } else if self.hasMoreOutput || !self.submitPendingResetsIfAny() {
                break
            }
        }
        if !self.hasMoreOutput, !self.framesBypassingNGHTTP2.isEmpty,
            target.count - self.bytesWritten >= self.framesBypassingNGHTTP2.count
        {
            self.framesBypassingNGHTTP2.withUnsafeBytes { self.appendOutput($0) }
            self.framesBypassingNGHTTP2 = []
        } else if !self.framesBypassingNGHTTP2.isEmpty {
            self.hasMoreOutput = true
        }
        self.outputBuffer = UnsafeMutableRawBufferPointer(start: nil, count: 0)
        return self.bytesWritten
    }

    /// Copies as many bytes as fit to the output buffer and keeps the rest in `unwrittenFrameBytes`.
    func appendOutput(_ bytes: UnsafeRawBufferPointer) {
        let count = min(bytes.count, self.outputBuffer.count - self.bytesWritten)
        if count > 0 {
            UnsafeMutableRawBufferPointer(rebasing: self.outputBuffer[self.bytesWritten...])
                .copyMemory(from: UnsafeRawBufferPointer(rebasing: bytes[..<count]))
            self.bytesWritten += count
        }
        self.unwrittenFrameBytes = UnsafeRawBufferPointer(rebasing: bytes[count...])
        if !self.unwrittenFrameBytes.isEmpty { self.hasMoreOutput = true }
    }

    /// Resets the streams in `pendingResets`, and returns whether there were any.
    private func submitPendingResetsIfAny() -> Bool {
        guard !self.pendingResets.isEmpty else { return false }
        let streams = self.pendingResets
        self.pendingResets = []
        let earlier = self.sentPingCount
        for case let stream as HTTP2Stream in streams where stream.closeErrorCode == nil {
            guard DeferredStreamResets.needsDelayedReset(stream) else {
                self.finishReset(of: stream)
                continue
            }
            if self.sentPingCount == earlier { self.ping() }
            self.deferredStreamResets.deferReset(of: stream, untilPingAck: self.sentPingCount)
        }
        return true
    }

    private func finishReset(of stream: HTTP2Stream) {
        stream.isClosedOrReset = true
        let defaultCode: HTTP2ErrorCode =
            stream.inboundState == .malformed ? .protocolError : stream.isTunnelAborted ? .cancel : .noError
        self.submitReset(stream, stream.pendingResetCode ?? defaultCode)
    }
}
