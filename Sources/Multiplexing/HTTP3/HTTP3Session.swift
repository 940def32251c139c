import CQUIC
import HTTPWire

/// The server's end of an HTTP/3 connection (RFC 9114) without its socket: it takes datagrams, and produces events and datagrams.
///
/// The owner hands over what came with ``receive(_:from:congestion:now:)``, calls ``wake(now:)`` at ``nextTime``, lets
/// ``settle()`` report the events to the streams' users, and sends what ``produce(into:now:)`` writes. Addresses are in the kernel's
/// format, times in nanoseconds of the monotonic clock.
package final class HTTP3Session: StreamSession {
    package enum State {
        case open
        /// This end closes the connection; its last packet is still to be produced.
        case closing
        /// This end has closed it.
        case closed
        /// The client has closed it, or its first packet could not be read.
        case left
        case timedOut
        /// The client's first packet has to be answered by a Retry packet; nothing else was sent.
        case needsRetry
    }

    let configuration: HTTP3Configuration
    private unowned(unsafe) let host: any QUICHost
    private(set) var handle: OpaquePointer?
    package private(set) var state = State.open
    /// Whether the handshake is done.
    package private(set) var isEstablished = false
    /// The IDs that lead to this connection.
    package private(set) var ids: [ConnectionID] = []
    /// Whether something was written that ``produce(into:now:)`` has not looked at.
    package private(set) var hasOutput = false
    /// Kept for the TLS library during the handshake.
    private var identity: QUICIdentity?
    /// The streams that the libraries know, which may be longer than their users do.
    private var known: [Int64: HTTP3Stream] = [:]
    /// Streams whose heads wait to see whether a body follows.
    var unsettled: [HTTP3Stream] = []
    /// Bytes of answers that are kept until the client acknowledges them.
    var unacknowledged = 0
    private var unusedStreams = 0

    /// A session that has no connection before ``open(_:from:keys:now:)``; `host` has to outlive it.
    package init(_ configuration: HTTP3Configuration, host: any QUICHost, workspace: SectionWorkspace) {
        self.configuration = configuration
        self.host = host
        super.init(
            isServer: true,
            headLimits: configuration.headLimits,
            streams: configuration.streams,
            workspace: workspace
        )
    }

    deinit { if let handle = self.handle { quic_connection_free(handle) } }

    /// Makes the connection for a client's first packet, which is to be received next; false when memory has run out.
    package func open(_ opening: QUICOpening, from client: UnsafeRawBufferPointer, keys: QUICKeys, now: UInt64) -> Bool
    {
        self.now = now
        var opening = opening.library
        self.handle = keys.current.tickets.withUnsafeBytes { ticketKey in
            var settings = quic_settings(
                events: HTTP3Library.events,
                ticket_key: quic_bytes(ticketKey),
                asks_for_certificate: self.configuration.asksForCertificate,
                handshake_timeout: self.configuration.timeouts.handshake,
                idle_timeout: self.configuration.timeouts.idle,
                streams: UInt64(self.configuration.streams),
                stream_window: UInt64(BodyWindow.initialSize),
                connection_window: UInt64(HTTP3Configuration.connectionWindow),
                section_size: UInt64(self.headLimits.sectionSize)
            )
            let owner = Unmanaged.passUnretained(self).toOpaque()
            return quic_connection_make(owner, &settings, &opening, quic_bytes(client), now)
        }
        return self.handle != nil
    }

    /// Calls the libraries for something that makes output.
    func use(_ call: (OpaquePointer?) -> Void) {
        self.hasOutput = true
        call(self.handle)
    }

    /// The library aborts the process when time goes back.
    private func advance(to now: UInt64) -> UInt64 {
        self.now = max(self.now, now)
        return self.now
    }

    // MARK: Input

    /// `congestion`: The ECN field of the datagram's IP header.
    package func receive(
        _ datagram: UnsafeRawBufferPointer,
        from client: UnsafeRawBufferPointer,
        congestion: UInt8,
        now: UInt64
    ) {
        guard self.state == .open else { return }
        self.note(quic_read(self.handle, quic_bytes(datagram), quic_bytes(client), congestion, self.advance(to: now)))
    }

    /// When ``wake(now:)`` is due.
    package var nextTime: UInt64 { self.state == .open ? quic_next_time(self.handle) : .max }

    package func wake(now: UInt64) {
        if self.state == .open { self.note(quic_wake(self.handle, self.advance(to: now))) }
    }

    private func note(_ state: quic_state) {
        switch state {
        case .open: return
        case .failed: self.state = .closing
        case .closed: self.state = .left
        case .timed_out: self.state = .timedOut
        case .needs_retry: self.state = .needsRetry
        }
        self.isBroken = true
    }

    /// Tells the users of all streams what happened; to be called when all datagrams were received that had come.
    package func settle() {
        for stream in self.unsettled { stream.settleHead(endsStream: false) }
        self.unsettled.removeAll(keepingCapacity: true)
        self.tellUsers()
    }

    /// The address that the client has now; valid until the session is used again.
    package var clientAddress: UnsafeRawBufferPointer { quic_client_address(self.handle).buffer }

    // MARK: Callbacks of the handshake

    func issueID(to place: UnsafeMutablePointer<UInt8>, token: UnsafeMutablePointer<UInt8>) -> Bool {
        guard self.ids.count < HTTP3Configuration.idsMax else {
            self.end(after: .identifiers)
            return false
        }
        guard let (id, key) = self.host.issueID() else { return false }
        self.ids.append(id)
        return id.withBytes { bytes in
            UnsafeMutableRawBufferPointer(start: place, count: ConnectionID.size).copyMemory(from: bytes)
            return key.resets.withUnsafeBytes { quic_make_reset_token(token, quic_bytes(bytes), quic_bytes($0)) }
        }
    }

    func retire(_ bytes: UnsafeRawBufferPointer) {
        guard let id = ConnectionID(bytes) else { return }
        self.ids.removeAll { $0 == id }
        self.host.retire(id)
    }

    /// The name that the client asks for; nil for none.
    private var serverName: String? {
        withUnsafeTemporaryAllocation(of: CChar.self, capacity: 256) { name in
            let count = Int(quic_server_name(self.handle, name.baseAddress, UInt(name.count)))
            return count == 0 ? nil : String(decoding: UnsafeRawBufferPointer(name).prefix(count), as: UTF8.self)
        }
    }

    func chooseIdentity() -> OpaquePointer? {
        self.identity = self.host.identity(for: self.serverName)
        return self.identity?.handle
    }

    func handshakeEnded() -> Bool {
        let chain = (0...).lazy.map { quic_client_certificate(self.handle, $0).buffer }.prefix { !$0.isEmpty }
        self.isEstablished = self.host.accepts(name: self.serverName, certificates: chain.map { Array($0) })
        return self.isEstablished
    }

    /// Gives the client a token by which its next connection proves its address; `date`: Nanoseconds since 1970.
    package func sendToken(keys: QUICKeys, date: UInt64) {
        self.identity = nil
        keys.current.tokens.withUnsafeBytes { secret in self.use { quic_send_token($0, quic_bytes(secret), date) } }
    }

    // MARK: Streams

    /// Nil for a request that is refused.
    func beginRequest(_ id: Int64) -> HTTP3Stream? {
        guard !self.isBroken, let user = self.user, self.admitsRequest() else { return nil }
        let stream = HTTP3Stream(id, session: self)
        self.known[id] = stream
        self.keep(stream)
        stream.user = user.user(for: stream)
        return stream
    }

    func forget(_ stream: HTTP3Stream) { self.known[stream.id] = nil }

    /// Returns whether the connection goes on.
    func unusedStreamWasReset() -> Bool {
        self.unusedStreams += 1
        if self.unusedStreams > HTTP3Configuration.unusedStreamsMax { self.end(after: .requests) }
        return !self.isBroken
    }

    /// Sets whether the connection is kept from timing out, as it has to be while a client waits for an answer.
    package func keepAlive(_ isKept: Bool) {
        // Chromium gives up after 30 s of silence.
        quic_keep_alive(self.handle, isKept ? min(10_000_000_000, self.configuration.timeouts.idle / 3) : 0)
    }

    // MARK: The end

    /// Sends GOAWAY; requests that are on their way are still served unless it is the final one (RFC 9114 section 5.2).
    package func sayGoodbye(isFinal: Bool) {
        guard self.state == .open, self.isEstablished else { return }
        self.use { quic_say_goodbye($0, isFinal) }
    }

    /// Closes the connection with all that is under way.
    package func end(_ code: HTTP2Code) {
        guard self.state == .open else { return }
        (self.state, self.isBroken) = (.closing, true)
        self.use { quic_set_error($0, HTTP3Code(code).rawValue) }
    }

    override func end(after abuse: ClientAbuse) {
        if !self.isBroken { self.abuse = abuse }
        self.end(.enhanceYourCalm)
    }

    // MARK: Output

    /// Writes the packets that may be sent now; returns whether it has stopped before the last, so that others get their turn.
    package func produce(into sink: some PacketSink, now: UInt64) -> Bool {
        let now = self.advance(to: now)
        self.hasOutput = false
        var budget = Int(quic_burst_size(self.handle))
        var destination = quic_destination()
        while self.state == .open, budget > 0 {
            let count = quic_write(self.handle, sink.room, &destination, now)
            if count > 0 {
                self.hand(count, to: sink, &destination)
                budget -= count
            } else if count < 0 {
                self.end(.internalError)
            } else if !self.finishResets() {
                break
            }
        }
        guard self.state == .closing else {
            quic_wrote(self.handle, now)
            return budget <= 0
        }
        self.state = .closed
        let count = quic_write_close(self.handle, HTTP3Code.noError.rawValue, sink.room, &destination, now)
        if count > 0 { self.hand(count, to: sink, &destination) }
        return false
    }

    private func hand(_ count: Int, to sink: some PacketSink, _ destination: inout quic_destination) {
        let (length, congestion) = (Int(destination.address_count), destination.congestion)
        withUnsafeBytes(of: &destination.address) {
            sink.send(count, to: UnsafeRawBufferPointer(rebasing: $0[..<length]), congestion: congestion)
        }
    }

    /// Resets the streams that are due; returns whether there were any.
    private func finishResets() -> Bool {
        guard !self.resetsDue.isEmpty else { return false }
        let streams = self.resetsDue
        self.resetsDue = []
        for case let stream as HTTP3Stream in streams { stream.finishReset() }
        return true
    }
}

/// What a connection of QUIC asks of the place where it came in; called while the session works.
package protocol QUICHost: AnyObject {
    /// A new ID that leads to the connection from now on, and the key that it was made with; nil ends the connection.
    func issueID() -> (id: ConnectionID, key: QUICKeys.Key)?

    /// An ID is not used any more.
    func retire(_ id: ConnectionID)

    /// The certificate for a client that asks for a name, or for none; nil refuses it.
    func identity(for name: String?) -> QUICIdentity?

    /// Whether a client whose handshake is done is served.
    ///
    /// `certificates`: Its chain in DER, of which nothing was checked but that it has the key of the first.
    func accepts(name: String?, certificates: [[UInt8]]) -> Bool
}

/// What takes the packets of a connection.
package protocol PacketSink: AnyObject {
    /// Where the next packet is to be written, with room for ``QUICPacket/sizeMax`` bytes.
    var room: UnsafeMutableRawPointer { get }

    /// So many bytes were written there; `congestion`: The ECN field for their IP header.
    func send(_ count: Int, to address: UnsafeRawBufferPointer, congestion: UInt8)
}
