import ApusConfiguration
import Balancing
package import Base
import HTTPWire
package import Health
package import NIOCore
package import Routing

/// The kinds of backend failure that passive health checks distinguish.
package enum BackendFailure: Hashable, Sendable {
    /// A connection failed to open or broke, which is attributed to the backend rather than to the request.
    case connection(LocalResponseReason)
    /// The response timed out or stalled.
    case timeout
    /// The response is malformed.
    case invalid
    /// The response has a status of 500 or above.
    case status(Int)
    /// The gRPC status reports a server error.
    case grpcStatus(Int)

    /// Classifies the reason for which an exchange failed.
    package init(_ reason: LocalResponseReason) {
        self =
            switch reason {
            case .responseTimeout, .responseStalled: .timeout
            case .invalidResponse: .invalid
            default: .connection(reason)
            }
    }

    /// The ejection cause that this failure counts toward.
    var ejectionCause: PassiveEjection.Cause {
        switch self {
        case .connection(.connectionRefused): .refusedConnections
        case .connection(.backendUnreachable), .connection(.connectionTerminated), .connection(.responseIncomplete):
            .connections
        case .status: .statuses
        default: .responses
        }
    }

    /// Whether no connection was established.
    package var isConnectFailure: Bool {
        guard case .connection(let reason) = self else { return false }
        return reason != .connectionTerminated && reason != .responseIncomplete
    }

    /// A description for logs and reports.
    package var message: String {
        switch self {
        case .connection(let reason): "\(reason.name)".split(separator: "_").joined(separator: " ")
        case .timeout: "response timeout"
        case .invalid: "invalid response"
        case .status(let status): "status \(status)"
        case .grpcStatus(let status): "gRPC status \(status)"
        }
    }
}

/// Defines which failures in live traffic count toward ejecting a pool's backends.
package struct PassiveHealthRules: Sendable {
    /// The number of consecutive failures at which the control plane is notified.
    package let consecutiveFailureThreshold: Int
    private let failureStatuses: [ClosedRange<Int>]
    /// The period in which repeated failures for the same client and path count as one toward ejecting a backend.
    ///
    /// This applies only to failures that the request itself may have caused.
    package let repeatedFailureWindow: Duration

    init(_ health: PassiveHealth) {
        self.consecutiveFailureThreshold = health.consecutiveFailures
        self.failureStatuses = health.failureStatuses
        self.repeatedFailureWindow = health.deduplicationWindow
    }

    /// Adds a failure to a backend's streak if it counts toward ejection, and returns whether the threshold is reached.
    ///
    /// `fingerprint` identifies the failed request, and is evaluated only if needed.
    package func count(
        _ failure: BackendFailure,
        in streak: ConsecutiveFailureCounter,
        fingerprint: @autoclosure () -> UInt64,
        now: Duration
    ) -> Bool {
        guard self.countsTowardEjection(failure) else { return false }
        if case .connection = failure { return streak.recordFailureAndCheckThreshold(self.consecutiveFailureThreshold) }
        return streak.recordFailure(
            requestHash: fingerprint(),
            ignoringRepeatsWithin: self.repeatedFailureWindow,
            threshold: self.consecutiveFailureThreshold,
            now: now
        )
    }

    /// Whether a failure counts toward passive ejection.
    ///
    /// An invalid response counts as 502, the status that the client receives.
    package func countsTowardEjection(_ failure: BackendFailure) -> Bool {
        switch failure {
        case .connection, .timeout: true
        case .grpcStatus: false
        case .invalid: self.failureStatuses.contains { $0.contains(502) }
        case .status(let status): self.failureStatuses.contains { $0.contains(status) }
        }
    }
}

/// A hash of client and path, used to recognize repeated failures of the same request.
package enum RequestFingerprint {
    /// Computes a request's fingerprint.
    ///
    /// `head` is the request head sent to the backend. If it is nil, only the client is hashed.
    package static func make(clientAddress client: IPAddress?, requestHead head: ByteBuffer?) -> UInt64 {
        let client = HashKeySource.clientAddressHashKey(client?.clientNetwork)
        guard let head else { return client }
        return head.withUnsafeReadableBytes { bytes in
            // Extract the path from a request line such as `GET /path?query HTTP/1.1`.
            let target = bytes.drop { $0 != UInt8(ascii: " ") }.dropFirst()
            let path = target.prefix { $0 != UInt8(ascii: "?") && $0 != UInt8(ascii: " ") }
            return XXH64.hash(UnsafeRawBufferPointer(rebasing: path), seed: client)
        }
    }
}
