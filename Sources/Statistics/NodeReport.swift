/// All that a node reports of itself and its traffic, or a cluster as the sum of its members.
///
/// The data plane fills it. The admin API, the metrics, `apus top` and the page are made of it, and what members exchange. Facts
/// under "only of the node that is asked" do not leave it: other members know nothing of them.
package struct NodeReport: Sendable, Equatable {
    package var traffic = Tally()
    /// In the configuration's order.
    package var pools: [PoolReport] = []
    /// In the configuration's order.
    package var listeners: [ListenerReport] = []
    /// Those in use, of listeners and of pools.
    package var certificates: [CertificateInUse] = []
    /// The last messages of the node's log, the oldest first.
    package var messages: [LoggedMessage] = []
    /// What is wrong with what others than the configuration file add.
    package var faults: [OriginFault] = []

    // MARK: Only of the node that is asked

    /// Whether it should receive traffic.
    package var isReady = false
    /// Exchanges under way.
    package var inFlight = 0
    /// Bytes of access log lines that had to be dropped.
    package var accessLogDroppedBytes = 0
    /// Writes of the access log that failed.
    package var accessLogFailures = 0
    /// Messages of the node that were lost because nobody read them in time.
    package var droppedLogLines = 0
    /// Values of requests that were too costly for a route's expression, and so did not match.
    package var expressionsGivenUp = 0
    /// Spans that a collector received.
    package var exportedSpans = 0
    /// Spans that no collector has, by reason.
    package var lostSpans: [String: Int] = [:]

    package init() {}

    package init(pools: [PoolReport]) { self.pools = pools }
}

/// A certificate that a node shows to clients or backends.
package struct CertificateInUse: Sendable, Equatable, Codable {
    /// Who shows it: `listener NAME` or `pool NAME`.
    package var user = ""
    package var file = ""
    /// Until when it is valid, in seconds since 1970.
    package var expiry = 0
    /// Members that have another one there, which ends at another time.
    package var elsewhere: [ExpiryElsewhere]?

    private enum CodingKeys: String, CodingKey { case user, file, expiry, elsewhere }

    package init() {}

    package init(user: String, file: String, expiry: Int) {
        self.user = user
        self.file = file
        self.expiry = expiry
    }

    package struct ExpiryElsewhere: Sendable, Codable, Equatable {
        package var member: String
        package var expiry: Int

        private enum CodingKeys: String, CodingKey { case member, expiry }
    }
}

/// What is wrong with something that adds to the configuration from outside of its file, such as a container.
package struct OriginFault: Sendable, Hashable, Codable {
    /// Such as `container shop-web-1`.
    package var origin = ""
    /// `error`, or `warning` where its routes are served all the same.
    package var level = ""
    /// What is wrong, where, and how to mend it.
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
    /// Other members that logged the same at about that time.
    package var also: [String]?
    /// In seconds since 1970.
    package var time: Int64 = 0
    /// `notice`, `warning`, `error` or `critical`.
    package var level = ""
    package var text = ""

    private enum CodingKeys: String, CodingKey { case member, also, time, level, text }

    package init() {}

    package init(time: Int64, level: String, text: String) {
        self.time = time
        self.level = level
        self.text = text
    }
}
