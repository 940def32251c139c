import CQUIC
import HTTPWire

/// A sans-I/O HTTP/3 server connection (RFC 9114): it consumes datagrams and produces events and datagrams.
///
/// The owner feeds ``receive(_:from:ecn:now:)``, calls ``handleTimeout(now:)`` at ``nextDeadline``, calls
/// ``readComplete()`` to notify stream delegates, and sends what ``writeOutput(into:now:)`` writes. Addresses are raw
/// socket addresses, and times are monotonic nanoseconds.
package final class HTTP3Session: MultiplexedSession {
    package enum State {
        case open
        /// Closing locally; the final packet has not been produced yet.
        case closing
        /// This server has closed the connection.
        case closed
        /// Closed by the client, or its first packet was unreadable.
        case closedByPeer
        case timedOut
        /// The client's Initial packet requires a Retry.
        ///
        /// Nothing has been sent.
        case needsRetry
    }

    let configuration: HTTP3Configuration
    private unowned(unsafe) let quicDelegate: any QUICSessionDelegate
    private(set) var quicConnection: OpaquePointer?
    package private(set) var state = State.open
    /// Whether the handshake is done.
    package private(set) var isHandshakeComplete = false
    /// The QUIC connection IDs that are currently in use for this connection.
    package private(set) var connectionIDs: [ConnectionID] = []
    /// Whether the connection has new packets for ``writeOutput(into:now:)`` to send.
    package private(set) var hasOutput = false
    /// The server certificate and private key, retained while the TLS library performs the handshake.
    private var certificateAndKey: QUICIdentity?
    /// The streams that the QUIC and HTTP/3 libraries still reference.
    ///
    /// They may outlive their delegates.
    private var retainedStreamsByID: [Int64: HTTP3Stream] = [:]
    /// Streams whose head is buffered until it is clear whether a body follows.
    private var pendingHeads: [(stream: HTTP3Stream, deadline: UInt64)] = []
    /// The response bytes retained until the client acknowledges them.
    var unacknowledgedBytes = 0
    private var streamsResetBeforeRequest = 0
    /// The time until which ACKs are delayed, so that they can share a packet with new output such as a response.
    private var delayedAckDeadline: UInt64?
    private(set) var priorityScheduler = HTTP3PriorityScheduler()

    /// Creates a session to be started with ``open(_:from:keys:now:)``.
    ///
    /// `quicDelegate` must outlive the session.
    package init(
        _ configuration: HTTP3Configuration,
        quicDelegate: any QUICSessionDelegate,
        bufferPool: HeaderBufferPool
    ) {
        self.configuration = configuration
        self.quicDelegate = quicDelegate
        super.init(
            isServer: true,
            headLimits: configuration.headLimits,
            streams: configuration.maxConcurrentStreams,
            bufferPool: bufferPool
        )
    }

    deinit { if let handle = self.quicConnection { quic_connection_free(handle) } }

    /// Creates the connection for an Initial packet, which must be passed to `receive` next.
    ///
    /// Returns false if out of memory.
    package func open(
        _ initialPacket: QUICInitialPacket,
        from clientAddress: UnsafeRawBufferPointer,
        keys: QUICKeys,
        now: UInt64
    )
        -> Bool
    {
        self.now = now
        var initialPacket = initialPacket.parsedHeader
        self.quicConnection = keys.current.sessionTicketKey.withUnsafeBytes { ticketKey in
            var settings = quic_settings(
                events: HTTP3Callbacks.callbackTable,
                ticket_key: quic_bytes(ticketKey),
                asks_for_certificate: self.configuration.requestsClientCertificate,
                handshake_timeout: self.configuration.timeouts.handshake,
                idle_timeout: self.configuration.timeouts.idle,
                streams: UInt64(self.configuration.maxConcurrentStreams),
                stream_window: UInt64(StreamReceiveWindow.initialSize),
                connection_window: UInt64(HTTP3Configuration.connectionWindow),
                section_size: UInt64(self.headLimits.maxHeaderSectionSize)
            )
            let owner = Unmanaged.passUnretained(self).toOpaque()
            return quic_connection_make(owner, &settings, &initialPacket, quic_bytes(clientAddress), now)
        }
        return self.quicConnection != nil
    }

    /// Calls the QUIC library with the connection handle, for an operation that produces packets to send.
    func withQUICConnection(_ call: (OpaquePointer?) -> Void) {
        self.hasOutput = true
        call(self.quicConnection)
    }

    /// Advances the session clock but never moves it backwards, which would make the QUIC library abort.
    private func advanceClock(to now: UInt64) -> UInt64 {
        self.now = max(self.now, now)
        return self.now
    }

    // MARK: Input

    /// Processes a datagram.
    ///
    /// `ecn` holds the ECN bits of its IP header.
    package func receive(
        _ datagram: UnsafeRawBufferPointer,
        from clientAddress: UnsafeRawBufferPointer,
        ecn: UInt8,
        now: UInt64
    ) {
        guard self.state == .open else { return }
        self.updateState(
            quic_read(
                self.quicConnection,
                quic_bytes(datagram),
                quic_bytes(clientAddress),
                ecn,
                self.advanceClock(to: now)
            )
        )
    }

    /// The monotonic time in nanoseconds at which to call ``handleTimeout(now:)``.
    package var nextDeadline: UInt64 {
        guard self.state == .open else { return .max }
        return self.pendingHeads.reduce(self.delayedAckDeadline ?? quic_next_time(self.quicConnection)) {
            min($0, $1.deadline)
        }
    }

    package func handleTimeout(now: UInt64) {
        if self.state == .open { self.updateState(quic_wake(self.quicConnection, self.advanceClock(to: now))) }
    }

    private func updateState(_ state: quic_state) {
        switch state {
        case .open: return
        case .failed: self.state = .closing
        case .closed: self.state = .closedByPeer
        case .timed_out: self.state = .timedOut
        case .needs_retry: self.state = .needsRetry
        }
        self.ignoresInput = true
    }

    /// Dispatches pending stream events.
    ///
    /// Call after receiving a batch of datagrams.
    package func readComplete() {
        for (stream, deadline) in self.pendingHeads where deadline <= self.now || stream.isClosedOrReset {
            stream.deliverPendingHead(endsStream: false)
        }
        self.pendingHeads.removeAll { !$0.stream.isHeadPending }
        self.dispatchEvents()
    }

    /// The client's current address; valid until the next call on the session.
    package var clientAddress: UnsafeRawBufferPointer { quic_client_address(self.quicConnection).buffer }

    /// Whether ``clientAddress`` has changed and may still be spoofed.
    package var isValidatingPath: Bool { quic_is_validating_path(self.quicConnection) }

    override var roundTripTime: UInt64? { quic_round_trip_time(self.quicConnection) }

    override var maxStreamWindow: Int { HTTP3Configuration.maxStreamWindow }

    // MARK: Handshake callbacks

    func issueConnectionID(
        into buffer: UnsafeMutablePointer<UInt8>,
        statelessResetToken token: UnsafeMutablePointer<UInt8>
    ) -> Bool {
        guard self.connectionIDs.count < HTTP3Configuration.maxConnectionIDs else {
            self.closeConnection(forAbuse: .connectionIDFlood)
            return false
        }
        guard let (id, key) = self.quicDelegate.issueConnectionID() else { return false }
        self.connectionIDs.append(id)
        return id.withBytes { bytes in
            UnsafeMutableRawBufferPointer(start: buffer, count: ConnectionID.size).copyMemory(from: bytes)
            return key.statelessResetSecret.withUnsafeBytes {
                quic_make_reset_token(token, quic_bytes(bytes), quic_bytes($0))
            }
        }
    }

    func retireConnectionID(_ bytes: UnsafeRawBufferPointer) {
        guard let id = ConnectionID(bytes) else { return }
        self.connectionIDs.removeAll { $0 == id }
        self.quicDelegate.retireConnectionID(id)
    }

    /// The SNI name, if any.
    private var serverName: String? {
        withUnsafeTemporaryAllocation(of: CChar.self, capacity: 256) { name in
            let count = Int(quic_server_name(self.quicConnection, name.baseAddress, UInt(name.count)))
            return count == 0 ? nil : String(decoding: UnsafeRawBufferPointer(name).prefix(count), as: UTF8.self)
        }
    }

    func selectCertificate() -> OpaquePointer? {
        self.certificateAndKey = self.quicDelegate.selectCertificateAndKey(for: self.serverName)
        return self.certificateAndKey?.handle
    }

    func completeHandshakeIfAccepted() -> Bool {
        let chain = (0...).lazy.map { quic_client_certificate(self.quicConnection, $0).buffer }.prefix { !$0.isEmpty }
        self.isHandshakeComplete = self.quicDelegate.acceptsClient(
            serverName: self.serverName,
            certificates: chain.map { Array($0) }
        )
        return self.isHandshakeComplete
    }

    /// Sends an address validation token for the client's next connection.
    ///
    /// `unixNanoseconds` is in Unix nanoseconds.
    package func sendAddressValidationToken(keys: QUICKeys, unixNanoseconds: UInt64) {
        self.certificateAndKey = nil
        keys.current.addressTokenSecret.withUnsafeBytes { secret in
            self.withQUICConnection { quic_send_token($0, quic_bytes(secret), unixNanoseconds) }
        }
    }

    // MARK: Streams

    /// Creates the stream for a new request; nil if it is rejected.
    func beginRequest(streamID: Int64) -> HTTP3Stream? {
        guard !self.ignoresInput, let delegate = self.delegate, self.admitsRequest() else { return nil }
        let stream = HTTP3Stream(streamID, session: self)
        self.retainedStreamsByID[streamID] = stream
        self.register(stream)
        stream.delegate = delegate.makeDelegate(for: stream)
        return stream
    }

    /// Buffers a request head until the end of this batch of datagrams, or longer if a FIN is expected next.
    func bufferRequestHead(of stream: HTTP3Stream, expectsFIN: Bool) {
        let timeout =
            expectsFIN
            ? HTTP3Configuration.requestFINTimeoutNanoseconds + 8 * quic_round_trip_time(self.quicConnection) : 0
        self.pendingHeads.append((stream, self.now + timeout))
        if expectsFIN { stream.enqueueEvents(.requestHeadBuffered) }
    }

    func releaseRetainedStream(_ stream: HTTP3Stream) { self.retainedStreamsByID[stream.id] = nil }

    /// Counts a stream reset before its request started.
    ///
    /// Returns whether the connection stays open.
    func recordResetBeforeRequest() -> Bool {
        self.streamsResetBeforeRequest += 1
        if self.streamsResetBeforeRequest > HTTP3Configuration.maxStreamsResetBeforeRequest {
            self.closeConnection(forAbuse: .rapidReset)
        }
        return !self.ignoresInput
    }

    /// Enables keep-alive, which prevents an idle timeout while the client waits for a response.
    package func setKeepAlive(_ isEnabled: Bool) {
        // Send a keep-alive at least every 10 s, because Chromium closes a connection after 30 s without packets.
        quic_keep_alive(self.quicConnection, isEnabled ? min(10_000_000_000, self.configuration.timeouts.idle / 3) : 0)
    }

    // MARK: Shutdown

    /// Sends GOAWAY.
    ///
    /// Requests in flight are still served unless `isFinal` is set (RFC 9114 section 5.2).
    package func sendGoAway(isFinal: Bool) {
        guard self.state == .open, self.isHandshakeComplete else { return }
        self.withQUICConnection { quic_say_goodbye($0, isFinal) }
    }

    /// Closes the connection and aborts all streams.
    package func closeConnection(with code: HTTP2ErrorCode) {
        guard self.state == .open else { return }
        (self.state, self.ignoresInput) = (.closing, true)
        self.withQUICConnection { quic_set_error($0, HTTP3ErrorCode(code).rawValue) }
    }

    override func closeConnection(forAbuse abuse: ProtocolAbuseKind) {
        if !self.ignoresInput { self.detectedAbuse = abuse }
        self.closeConnection(with: .enhanceYourCalm)
    }

    // MARK: Output

    /// Delays the QUIC ACK of a complete request, unless that would also delay a response in progress.
    func delayAck() {
        guard self.delayedAckDeadline == nil, self.unacknowledgedBytes < QUICPacket.maxSize else { return }
        self.delayedAckDeadline = self.now + HTTP3Configuration.requestAckDelayNanoseconds
    }

    /// Writes the packets that can be sent now.
    ///
    /// Returns true if it stopped early to be fair to other connections.
    package func writeOutput(into sink: some QUICPacketSink, now: UInt64) -> Bool {
        let now = self.advanceClock(to: now)
        if now < self.delayedAckDeadline ?? 0, self.state == .open, !self.hasOutput, self.pendingResets.isEmpty {
            return false
        }
        self.delayedAckDeadline = nil
        self.hasOutput = false
        var budget = Int(quic_burst_size(self.quicConnection))
        var destination = quic_destination()
        while self.state == .open, budget > 0 {
            let count = quic_write(self.quicConnection, sink.packetBuffer, &destination, now)
            if count > 0 {
                self.emitPacket(byteCount: count, to: sink, &destination)
                budget -= count
                if self.priorityScheduler.switchModeIfDue(bytesSent: count, streamCount: self.streams.count) {
                    for stream in self.retainedStreamsByID.values { stream.applyPriorityUrgency() }
                }
            } else if count < 0 {
                self.closeConnection(with: .internalError)
            } else if !self.submitPendingResetsIfAny() {
                break
            }
        }
        guard self.state == .closing else {
            quic_wrote(self.quicConnection, now)
            return budget <= 0
        }
        self.state = .closed
        let count = quic_write_close(
            self.quicConnection,
            HTTP3ErrorCode.noError.rawValue,
            sink.packetBuffer,
            &destination,
            now
        )
        if count > 0 { self.emitPacket(byteCount: count, to: sink, &destination) }
        return false
    }

    private func emitPacket(byteCount: Int, to sink: some QUICPacketSink, _ destination: inout quic_destination) {
        let (length, ecn) = (Int(destination.address_count), destination.congestion)
        withUnsafeBytes(of: &destination.address) {
            sink.sendPacket(byteCount: byteCount, to: UnsafeRawBufferPointer(rebasing: $0[..<length]), ecn: ecn)
        }
    }

    /// Resets the streams in `pendingResets`, and returns whether there were any.
    private func submitPendingResetsIfAny() -> Bool {
        guard !self.pendingResets.isEmpty else { return false }
        let streams = self.pendingResets
        self.pendingResets = []
        for case let stream as HTTP3Stream in streams { stream.finishReset() }
        return true
    }
}

/// The services that a QUIC session needs from its listener.
///
/// Called from within session methods.
package protocol QUICSessionDelegate: AnyObject {
    /// Registers a new QUIC connection ID and returns it with the keys that encrypted it.
    ///
    /// Returning nil closes the connection.
    func issueConnectionID() -> (id: ConnectionID, key: QUICKeys.Key)?

    /// Unregisters a connection ID.
    func retireConnectionID(_ id: ConnectionID)

    /// The certificate for an optional SNI name.
    ///
    /// Nil rejects the client.
    func selectCertificateAndKey(for serverName: String?) -> QUICIdentity?

    /// Whether to accept a client after its handshake.
    ///
    /// `certificates` is the unverified DER chain; only possession of the leaf's key has been checked.
    func acceptsClient(serverName: String?, certificates: [[UInt8]]) -> Bool
}

/// Receives a QUIC connection's outbound packets.
package protocol QUICPacketSink: AnyObject {
    /// The buffer for the next packet, with room for ``QUICPacket/maxSize`` bytes.
    var packetBuffer: UnsafeMutableRawPointer { get }

    /// Sends `byteCount` bytes from `packetBuffer` with the given ECN bits.
    func sendPacket(byteCount: Int, to address: UnsafeRawBufferPointer, ecn: UInt8)
}
