import CQUIC

/// The QUIC and HTTP/3 library callbacks shared by all sessions.
enum HTTP3Callbacks {
    /// The QUIC and HTTP/3 callback table, which is immutable after creation and never freed.
    nonisolated(unsafe) static let events: UnsafePointer<quic_events> = {
        var events = quic_events()
        addConnectionEvents(to: &events)
        addStreamEvents(to: &events)
        let pointer = UnsafeMutablePointer<quic_events>.allocate(capacity: 1)
        pointer.initialize(to: events)
        return UnsafePointer(pointer)
    }()

    private static func addConnectionEvents(to events: inout quic_events) {
        events.id_wanted = { owner, id, token in
            guard let id, let token else { return false }
            return HTTP3Callbacks.withSession(owner) { $0.issueConnectionID(to: id, token: token) }
        }
        events.id_retired = { owner, id in HTTP3Callbacks.withSession(owner) { $0.retireConnectionID(id.buffer) } }
        events.identity_wanted = { owner in HTTP3Callbacks.withSession(owner) { $0.selectCertificate() } }
        events.handshake_ended = { owner in HTTP3Callbacks.withSession(owner) { $0.handshakeCompleted() } }
        events.request_began = { owner, number in
            HTTP3Callbacks.withSession(owner) { $0.beginRequest(number) }.map {
                Unmanaged.passUnretained($0).toOpaque()
            }
        }
        events.unused_stream_reset = { owner in HTTP3Callbacks.withSession(owner) { $0.unusedStreamWasReset() } }
    }

    private static func addStreamEvents(to events: inout quic_events) {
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
        events.body_wanted = { owner, piece in
            guard let piece else { return .goes_on }
            return HTTP3Callbacks.withStream(owner) { $0.readBody(&piece.pointee) }
        }
        events.body_acknowledged = { owner, count in HTTP3Callbacks.withStream(owner) { $0.acknowledge(Int(count)) } }
        events.stream_closed = { owner in
            // Retain the stream here, because the session releases its reference.
            Unmanaged<HTTP3Stream>.fromOpaque(owner.unsafelyUnwrapped).takeUnretainedValue().handleClosedByLibrary()
        }
    }

    /// Calls `body` with a callback's session.
    ///
    /// The library's caller holds a reference.
    @inline(__always)
    private static func withSession<Result>(_ owner: UnsafeMutableRawPointer?, _ body: (HTTP3Session) -> Result)
        -> Result
    {
        Unmanaged<HTTP3Session>.fromOpaque(owner.unsafelyUnwrapped)._withUnsafeGuaranteedRef(body)
    }

    /// Calls `body` with a callback's stream, which its session retains until the library closes it.
    @inline(__always)
    private static func withStream<Result>(_ owner: UnsafeMutableRawPointer?, _ body: (HTTP3Stream) -> Result) -> Result
    {
        Unmanaged<HTTP3Stream>.fromOpaque(owner.unsafelyUnwrapped)._withUnsafeGuaranteedRef(body)
    }
}

extension quic_bytes {
    init(_ buffer: UnsafeRawBufferPointer) { self.init(start: buffer.baseAddress, count: UInt(buffer.count)) }

    var buffer: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: self.start, count: Int(self.count)) }
}
