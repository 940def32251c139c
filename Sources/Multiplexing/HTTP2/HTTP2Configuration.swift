package import HTTPWire

/// What one end of a connection allows the other end to do.
package struct HTTP2Configuration: Sendable {
    package let isServer: Bool
    /// The values of its first SETTINGS frame (RFC 9113 section 6.5.2).
    let settings: [(id: SettingIdentifier, value: Int)]
    /// Limits of header and trailer sections, as text.
    package let headLimits: HeadLimits
    /// Streams that a client may have open at a time.
    package let streams: Int
    /// The window of the connection: bytes that may be on their way on all streams together.
    let connectionWindow: Int

    enum SettingIdentifier: Int32 {
        case enablePush = 2
        case concurrentStreams = 3
        case initialWindow = 4
        case headerListSize = 6
        case connectProtocol = 8
    }

    /// What clients may do; with `takesTunnels` they are told that they may ask for other protocols (RFC 8441).
    package init(serving limits: HeadLimits, streams: Int, takesTunnels: Bool) {
        self.isServer = true
        self.settings =
            [(.concurrentStreams, streams), (.headerListSize, limits.sectionSize)]
            + (takesTunnels ? [(.connectProtocol, 1)] : [])
        self.headLimits = limits
        self.streams = streams
        // Bytes are granted again as soon as they arrive, so this only has to cover what is on its way.
        self.connectionWindow = 1 << 20
    }

    /// What backends may do, which is more than what clients may.
    ///
    /// `limits`: Those of their answers.
    package init(asking limits: HeadLimits) { self.init(asking: limits, window: BodyWindow.fullSize) }

    /// The same, with as many bytes of an answer on their way as `window` says.
    init(asking limits: HeadLimits, window: Int) {
        self.isServer = false
        // Far more than the limit, so that a head that is too long ends only its stream, and not the connection.
        self.settings = [(.enablePush, 0), (.initialWindow, window), (.headerListSize, 1 << 20)]
        self.headLimits = limits
        self.streams = 0
        self.connectionWindow = 1 << 24
    }
}
