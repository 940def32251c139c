import ApusConfiguration
import Backends
import NIOCore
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
    /// The bytes of the response heads, which ``byteCounts`` include.
    var headBytes: UInt64 = 0

    /// Appends a value, or nothing if it is absent.
    func write(_ variable: Template.LogVariable, to line: inout ByteBuffer) {
        func text(_ text: String?) { if let text { line.writeString(text) } }
        func name(_ name: StaticString?) { if let name { line.writeStaticString(name) } }
        func number(_ number: UInt64?) { if let number { line.write(maxLength: 20) { $0.write(number) } } }
        func count(_ count: Int?) { number(count.map { UInt64(clamping: $0) }) }
        // A divisor of 1,000 lets the millisecond formatter produce seconds.
        func duration(_ nanoseconds: UInt64?, divisor: UInt64 = 1) {
            guard let nanoseconds else { return }
            line.write(maxLength: 18) { $0.writeAsMilliseconds(nanoseconds: nanoseconds / divisor) }
        }
        switch variable {
        case .user: text(self.user)
        case .status: count(self.status == 0 ? nil : self.status)
        case .grpcStatus: count(self.grpcStatus)
        case .route: count(self.routeNumber == 0 ? nil : self.routeNumber)
        case .pool: text(self.pool?.settings.name)
        case .backend: text(self.backend?.name)
        case .cache: text(self.cacheResult?.rawValue)
        case .cacheDetail: text(self.cacheDetail)
        case .error: name(self.failureReason?.proxyStatusErrorType)
        case .reason: name(self.failureReason?.name ?? self.udpEndReason?.name)
        case .cause: text(self.cause ?? self.errorDetail?.message ?? self.failureReason?.timeoutCause)
        case .failedAttempts: text(self.failedAttemptsLogValue)
        case .retries: count(self.retries)
        case .traceID: text(self.trace?.traceIDHex)
        case .spanID: text(self.trace?.spanIDHex)
        case .bytesIn: number(self.byteCounts.in)
        case .bytesOut: number(self.byteCounts.out)
        case .bodyBytesOut: number(self.byteCounts.out - min(self.headBytes, self.byteCounts.out))
        case .datagramsIn: count(self.datagramCounts?.in)
        case .datagramsOut: count(self.datagramCounts?.out)
        case .sentTime: duration(self.timeToRequestSent)
        case .responseStartTime: duration(self.timeToFirstByte)
        case .connectedTime: duration(self.timeToConnect)
        case .totalTime: duration(self.totalDuration)
        case .sentSeconds: duration(self.timeToRequestSent, divisor: 1_000)
        case .responseStartSeconds: duration(self.timeToFirstByte, divisor: 1_000)
        case .totalSeconds: duration(self.totalDuration, divisor: 1_000)
        // These variables are captured when the request begins and are not part of the outcome.
        case .time, .listener, .client, .method, .target, .protocol, .userAgent, .referer, .tlsVersion, .serverName,
            .request, .commonLogTime:
            break
        }
    }
}
