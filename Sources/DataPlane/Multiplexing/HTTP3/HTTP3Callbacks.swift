import CQUIC

/// The QUIC and HTTP/3 library callbacks shared by all sessions.
enum HTTP3Callbacks {
    /// The QUIC and HTTP/3 callback table, which is immutable after creation and never freed.
    nonisolated(unsafe) static let callbackTable: UnsafePointer<quic_events> = {
        var events = quic_events()
        addConnectionCallbacks(to: &events)
        addStreamCallbacks(to: &events)
        let pointer = UnsafeMutablePointer<quic_events>.allocate(capacity: 1)
        pointer.initialize(to: events)
        return UnsafePointer(pointer)
    }()

    private static func addConnectionCallbacks(to events: inout quic_events) {
        events.id_wanted = { owner, id, token in
            guard let id, let token else { return false }
            return HTTP3Callbacks.withSession(owner) { $0.issueConnectionID(into: id, statelessResetToken: token) }
        }
        events.id_retired = { owner, id in HTTP3Callbacks.withSession(owner) { $0.retireConnectionID(id.buffer) } }
        events.identity_wanted = { owner in HTTP3Callbacks.withSession(owner) { $0.selectCertificate() } }
        events.handshake_ended = { owner in HTTP3Callbacks.withSession(owner) { $0.completeHandshakeIfAccepted() } }
        events.request_began = { owner, number in
            HTTP3Callbacks.withSession(owner) { $0.beginRequest(streamID: number) }.map {
                Unmanaged.passUnretained($0).toOpaque()
            }
        }
        events.unused_stream_reset = { owner in HTTP3Callbacks.withSession(owner) { $0.recordResetBeforeRequest() } }
    }

    private static func addStreamCallbacks(to events: inout quic_events) {
        events.trailers_began = { owner in HTTP3Callbacks.withStream(owner) { $0.beginTrailers() } }
        events.field_came = { owner, name, value, isSensitive in
            HTTP3Callbacks.withStream(owner) { $0.headerArrived(name.buffer, value.buffer, isSensitive: isSensitive) }
        }
        events.section_ended = { owner, endsStream in
            HTTP3Callbacks.withStream(owner) { $0.headersEnded(endsStream: endsStream) }
        }
        events.data_came = { owner, data in HTTP3Callbacks.withStream(owner) { $0.bodyArrived(data.buffer) } }
        events.request_ended = { owner in HTTP3Callbacks.withStream(owner) { $0.requestEnded() } }
        events.request_broke = { owner, isMalformed in
            HTTP3Callbacks.withStream(owner) { $0.requestAborted(isMalformed: isMalformed) }
        }
        events.body_wanted = { owner, chunk in
            guard let chunk else { return .goes_on }
            return HTTP3Callbacks.withStream(owner) { $0.readOutboundBody(&chunk.pointee) }
        }
        events.body_acknowledged = { owner, count in
            HTTP3Callbacks.withStream(owner) { $0.releaseAcknowledgedBytes(Int(count)) }
        }
        events.stream_closed = { owner in
            // Unlike `withStream`, this retains the stream, because the session releases its own reference during the call.
            Unmanaged<HTTP3Stream>.fromOpaque(owner.unsafelyUnwrapped).takeUnretainedValue().handleClosedByLibrary()
        }
    }

    /// Calls `body` with the session behind a C callback's user data pointer.
    ///
    /// The library's caller retains the session.
    @inline(__always)
    private static func withSession<Result>(_ userData: UnsafeMutableRawPointer?, _ body: (HTTP3Session) -> Result)
        -> Result
    {
        Unmanaged<HTTP3Session>.fromOpaque(userData.unsafelyUnwrapped)._withUnsafeGuaranteedRef(body)
    }

    /// Calls `body` with a callback's stream, which its session retains until the library closes it.
    @inline(__always)
    private static func withStream<Result>(_ userData: UnsafeMutableRawPointer?, _ body: (HTTP3Stream) -> Result)
        -> Result
    {
        Unmanaged<HTTP3Stream>.fromOpaque(userData.unsafelyUnwrapped)._withUnsafeGuaranteedRef(body)
    }
}

extension quic_bytes {
    init(_ buffer: UnsafeRawBufferPointer) { self.init(start: buffer.baseAddress, count: UInt(buffer.count)) }

    var buffer: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: self.start, count: Int(self.count)) }
}
