import EventLoops

/// An object that requests a stream from an HTTP/2 connection pool.
protocol UpstreamStreamRequester: AnyObject {
    /// The host name that the backend connection must be dedicated to, or nil if any host may share it.
    var dedicatedSNIHost: String? { get }

    /// Called with the new stream, which has no delegate yet.
    ///
    /// - Parameters:
    ///   - connection: A stream, or a whole connection if the backend negotiated HTTP/1.1.
    ///   - isReused: Whether the underlying connection has been used before.
    func streamOpened(_ connection: Connection, isReused: Bool)

    /// Called if no stream could be opened.
    func streamFailed(_ error: any Error)
}
