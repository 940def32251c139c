import TestSupport

extension Backend {
    /// The script that a backend runs for each HTTP/2 connection.
    typealias FrameScript = @Sendable (RawHTTP2Peer, BackendConnection) throws -> Void

    /// A backend that speaks HTTP/2.
    static func http2(settings: KeyValuePairs<Int, Int> = [:], _ script: @escaping FrameScript) throws -> Backend {
        let settings = Array(settings.map { ($0, $1) })
        return try Backend { connection in
            let frames = try RawHTTP2Peer(serving: connection.stream)
            let payload = settings.flatMap { Frame.number($0.0, 2) + Frame.number($0.1, 4) }
            if !payload.isEmpty { try frames.send(Frame(type: Frame.Kind.settings, payload: payload)) }
            try script(frames, connection)
        }
    }
}
