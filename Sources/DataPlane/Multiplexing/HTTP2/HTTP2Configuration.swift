package import HTTPWire

/// The settings and limits that one end of an HTTP/2 connection imposes on its peer.
package struct HTTP2Configuration: Sendable {
    package let isServer: Bool
    /// The values of the initial SETTINGS frame (RFC 9113 section 6.5.2).
    let settings: [(id: SettingIdentifier, value: Int)]
    /// The limits for headers and trailers, measured in HTTP/1.1 form.
    package let headLimits: HeadLimits
    /// The maximum number of concurrent client streams.
    package let maxConcurrentStreams: Int
    /// The initial connection-level flow control window, in bytes.
    let connectionWindow: Int

    /// The maximum flow control window of a stream, in bytes.
    static let maxStreamWindow = 16 << 20
    /// The connection's flow control window in bytes once body data is flowing.
    ///
    /// It is so large that only the stream windows apply back-pressure.
    static let maxConnectionWindow = 64 << 20

    enum SettingIdentifier: Int32 {
        case enablePush = 2
        case concurrentStreams = 3
        case initialWindow = 4
        case headerListSize = 6
        case connectProtocol = 8
    }

    /// Creates server settings.
    ///
    /// `supportsExtendedConnect` advertises RFC 8441.
    package init(requestLimits limits: HeadLimits, maxConcurrentStreams: Int, supportsExtendedConnect: Bool) {
        self.isServer = true
        self.settings =
            [(.concurrentStreams, maxConcurrentStreams), (.headerListSize, limits.maxHeaderSectionSize)]
            + (supportsExtendedConnect ? [(.connectProtocol, 1)] : [])
        self.headLimits = limits
        self.maxConcurrentStreams = maxConcurrentStreams
        // The connection's flow control window is replenished as soon as data arrives, so it only has to cover bytes in
        // flight.
        self.connectionWindow = 1 << 20
    }

    /// Creates the HTTP/2 settings for backend connections, which have higher limits than client connections.
    package init(responseLimits limits: HeadLimits) {
        self.init(responseLimits: limits, window: StreamReceiveWindow.maxSizeWithoutReservation)
    }

    /// Creates client settings with a specific initial stream window.
    init(responseLimits limits: HeadLimits, window: Int) {
        self.isServer = false
        // Advertise a SETTINGS_MAX_HEADER_LIST_SIZE far above the limit that Apus enforces, so that oversized response
        // headers fail only their stream, not the connection.
        self.settings = [(.enablePush, 0), (.initialWindow, window), (.headerListSize, 1 << 20)]
        self.headLimits = limits
        self.maxConcurrentStreams = 0
        self.connectionWindow = 1 << 24
    }
}
