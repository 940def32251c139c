import ApusConfiguration
import Backends
import Routing
import Statistics
import Tracing

/// The result of an exchange, TCP connection or UDP session, as values for access log templates.
struct AccessLogResultFields {
    /// The authenticated user, or empty.
    var user = ""
    /// The response status, or 0 if there was no response.
    var status = 0
    var grpcStatus: Int?
    /// The 1-based position of the matched route, or 0 if none matched.
    var routeNumber = 0
    var pool: PerLoopPoolState?
    /// The backend that was tried last, or nil if none was picked.
    var backend: SharedBackendState?
    var cacheResult: CacheResult?
    var cacheDetail: String?
    var failureReason: LocalResponseReason?
    /// The rule that ended a TCP stream.
    var cause: String?
    var udpEndReason: UDPSessionEndReason?
    var errorDetail: InvalidResponseError?
    var failedAttemptsLogValue = ""
    var trace: TraceContext?
    var retries = 0
    var byteCounts: (in: UInt64, out: UInt64) = (0, 0)
    var datagramCounts: (in: Int, out: Int)?
    // The nanoseconds from the start of the request until each event, or nil if it did not occur.
    var timeToRequestSent: UInt64?
    var timeToFirstByte: UInt64?
    var timeToConnect: UInt64?
    var totalDuration: UInt64 = 0
    var responseHeaders: LoggedHeaders?

    /// Formats a value, or returns nil if it is absent.
    func formattedValue(of variable: Template.LogVariable) -> String? {
        switch variable {
        case .user: self.user.isEmpty ? nil : self.user
        case .status: self.status == 0 ? nil : "\(self.status)"
        case .grpcStatus: self.grpcStatus.map { "\($0)" }
        case .route: self.routeNumber == 0 ? nil : "\(self.routeNumber)"
        case .pool: self.pool?.settings.name
        case .backend: self.backend?.name
        case .cache: self.cacheResult?.rawValue
        case .cacheDetail: self.cacheDetail
        case .error: self.failureReason.map { "\($0.proxyStatusErrorType)" }
        case .reason: self.failureReason.map { "\($0.name)" } ?? self.udpEndReason.map { "\($0.name)" }
        case .cause: self.cause ?? self.errorDetail?.message ?? self.failureReason?.timeoutCause
        case .failedAttempts: self.failedAttemptsLogValue.isEmpty ? nil : self.failedAttemptsLogValue
        case .retries: "\(self.retries)"
        case .traceID: self.trace?.traceIDHex
        case .spanID: self.trace?.spanIDHex
        case .bytesIn: "\(self.byteCounts.in)"
        case .bytesOut: "\(self.byteCounts.out)"
        case .datagramsIn: self.datagramCounts.map { "\($0.in)" }
        case .datagramsOut: self.datagramCounts.map { "\($0.out)" }
        case .sentTime: self.timeToRequestSent.map(Self.formatMilliseconds)
        case .responseStartTime: self.timeToFirstByte.map(Self.formatMilliseconds)
        case .connectedTime: self.timeToConnect.map(Self.formatMilliseconds)
        case .totalTime: Self.formatMilliseconds(self.totalDuration)
        // Dividing by 1,000 lets the millisecond formatter produce seconds.
        case .sentSeconds: self.timeToRequestSent.map { Self.formatMilliseconds($0 / 1_000) }
        case .responseStartSeconds: self.timeToFirstByte.map { Self.formatMilliseconds($0 / 1_000) }
        case .totalSeconds: Self.formatMilliseconds(self.totalDuration / 1_000)
        // These variables are captured when the request begins and are not part of the outcome.
        case .time, .listener, .client, .method, .target, .protocol, .userAgent, .referer, .tlsVersion, .serverName,
            .request, .commonLogTime:
            nil
        }
    }

    private static func formatMilliseconds(_ nanoseconds: UInt64) -> String {
        let microseconds = nanoseconds / 1_000
        let fraction = "\(1_000 + microseconds % 1_000)".dropFirst()
        return "\(microseconds / 1_000).\(fraction)"
    }
}
