package import HTTPWire

/// The server's limits for HTTP/3 connections.
package struct HTTP3Configuration: Sendable {
    /// The limits for headers and trailers, measured in HTTP/1.1 form.
    let headLimits: HeadLimits
    /// The maximum number of concurrent client streams.
    let maxConcurrentStreams: Int
    /// The QUIC handshake and idle timeouts, in nanoseconds.
    let timeouts: (handshake: UInt64, idle: UInt64)
    let requestsClientCertificate: Bool

    /// The connection-level flow control window in bytes, replenished as data arrives.
    static let connectionWindow = 32 << 20
    /// The maximum flow control window of a stream, in bytes.
    ///
    /// It is smaller than for HTTP/2, because ngtcp2 closes a connection if packet loss leaves too many gaps in one
    /// stream.
    static let maxStreamWindow = 10 << 20
    /// The limit on a connection's unacknowledged response bytes, which allows 40 MB/s at a 100 ms round trip.
    ///
    /// A stream with no unacknowledged data may still send one chunk when the limit is reached.
    static let maxUnacknowledgedBytes = 4 << 20
    /// The maximum number of connection IDs registered for one QUIC connection.
    ///
    /// A client holds eight at a time, but those that it retires stay registered for a while.
    static let maxConnectionIDs = 64
    /// The total number of streams a client may reset before sending a request on them.
    ///
    /// The library may retain memory for each.
    static let maxStreamsResetBeforeRequest = 1_000
    /// How long to wait for the FIN of a normally bodiless request such as a GET, in nanoseconds, excluding
    /// retransmission time.
    static let requestFINTimeoutNanoseconds: UInt64 = 1_000_000_000
    /// How long to delay a request's QUIC ACK so that it can share a packet with the response, in nanoseconds.
    static let requestAckDelayNanoseconds: UInt64 = 2_000_000

    package init(
        requestLimits limits: HeadLimits,
        maxConcurrentStreams: Int,
        timeouts: (handshake: UInt64, idle: UInt64),
        requestsClientCertificate: Bool
    ) {
        self.headLimits = limits
        self.maxConcurrentStreams = maxConcurrentStreams
        self.timeouts = timeouts
        self.requestsClientCertificate = requestsClientCertificate
    }

    /// The decoded header section size in bytes beyond which the whole connection is closed, instead of one request failing.
    ///
    /// This bounds CPU use: with QPACK, one byte on the wire can expand to a 4 KiB header that must be validated.
    var connectionFatalHeaderSectionSize: Int { 4 * self.headLimits.maxHeaderSectionSize }
}

/// HTTP/3 error codes (RFC 9114 section 8.1).
enum HTTP3ErrorCode: UInt64 {
    case noError = 0x100
    case internalError = 0x102
    case excessiveLoad = 0x107
    case requestRejected = 0x10B
    case requestCancelled = 0x10C
    case messageError = 0x10E

    /// Maps an HTTP/2 error code to its equivalent.
    init(_ code: HTTP2ErrorCode) {
        switch code {
        case .noError: self = .noError
        case .protocolError: self = .messageError
        case .refusedStream: self = .requestRejected
        case .cancel: self = .requestCancelled
        case .enhanceYourCalm: self = .excessiveLoad
        default: self = .internalError
        }
    }
}
