/// The status and traffic statistics of a node, or their sum over a cluster.
///
/// The data plane fills it in for the admin API, metrics, `apus top`, the dashboard and other members. Properties under
/// "Local node only" are not sent to other members.
package struct NodeReport: Sendable, Equatable {
    package var traffic = TrafficStats()
    /// The pools in configuration order.
    package var pools: [PoolReport] = []
    /// The listeners in configuration order.
    package var listeners: [ListenerReport] = []
    /// The certificates used by listeners and pools.
    package var certificates: [CertificateInUse] = []
    /// The last messages of the node's log, the oldest first.
    package var messages: [LoggedMessage] = []
    /// The problems in configuration from sources other than the file.
    package var originErrors: [OriginDiagnostic] = []

    // MARK: Local node only

    /// Whether the node is ready for traffic.
    package var isReady = false
    /// The number of requests in flight.
    package var inFlight = 0
    /// Bytes of access log lines that had to be dropped.
    package var accessLogDroppedBytes = 0
    /// Writes of the access log that failed.
    package var accessLogFailures = 0
    /// Diagnostic log lines dropped because the destination was too slow.
    package var droppedLogLines = 0
    /// Regex matches that exceeded their budget and were treated as no match.
    package var regexesOverBudget = 0
    /// The number of trace spans that were exported to a collector.
    package var exportedSpans = 0
    /// Spans that were not exported, by reason.
    package var lostSpans: [String: Int] = [:]

    package init() {}

    package init(pools: [PoolReport]) { self.pools = pools }
}

/// A certificate that a node presents to clients or backends.
package struct CertificateInUse: Sendable, Equatable, Codable {
    /// The listener or pool that presents the certificate, as `listener NAME` or `pool NAME`.
    package var user = ""
    package var file = ""
    /// The expiry in Unix seconds.
    package var expiry = 0
    /// The members whose certificate has a different expiry.
    package var differingExpiries: [DifferingExpiry]?

    private enum CodingKeys: String, CodingKey { case user, file, expiry, differingExpiries = "elsewhere" }

    package init() {}

    package init(user: String, file: String, expiry: Int) {
        self.user = user
        self.file = file
        self.expiry = expiry
    }

    package struct DifferingExpiry: Sendable, Codable, Equatable {
        package var member: String
        package var expiry: Int

        private enum CodingKeys: String, CodingKey { case member, expiry }
    }
}

/// An error or warning in configuration from an external source, such as a container.
package struct OriginDiagnostic: Sendable, Hashable, Codable {
    /// The configuration source, such as `container shop-web-1`.
    package var origin = ""
    /// `error`, or `warning` if the source's routes are still served.
    package var level = ""
    /// The message, including location and remedy.
    package var text = ""

    private enum CodingKeys: String, CodingKey { case origin, level, text }

    package init() {}

    package init(origin: String, level: String, text: String) {
        (self.origin, self.level, self.text) = (origin, level, text)
    }
}

/// A message of a node's log.
package struct LoggedMessage: Sendable, Equatable, Codable {
    /// The member that logged it; empty until the reports of several members are summed up.
    package var member = ""
    /// The other cluster members that logged the same message at about the same time.
    package var otherMembers: [String]?
    /// When the message was logged, in Unix seconds.
    package var time: Int64 = 0
    /// `notice`, `warning`, `error` or `critical`.
    package var level = ""
    package var text = ""

    private enum CodingKeys: String, CodingKey { case member, otherMembers = "also", time, level, text }

    package init() {}

    package init(time: Int64, level: String, text: String) {
        self.time = time
        self.level = level
        self.text = text
    }
}
