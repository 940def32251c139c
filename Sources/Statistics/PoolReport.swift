package struct PoolReport: Sendable, Equatable {
    /// The name for all backends together that have left a pool, where counts are listed by backend.
    package static let formerBackends = "(former)"

    package var name = ""
    /// As the configuration spells it.
    package var algorithm = ""
    /// What it comes from, such as `container shop-web-1`; nil for the configuration file.
    package var origin: String?
    /// In the order of the pool's list, then those that have left it and still have work.
    package var backends: [BackendReport] = []
    /// Whether somebody who asks for the cluster wants only their number, by state.
    package var areBackendsLeftOut = false
    /// Requests that wait for a backend with room.
    package var waiting = 0
    /// What clients see of the pool: each request once, however many backends were tried.
    package var traffic = Tally()

    // MARK: Only of the node that is asked

    /// Whether connections to backends use TLS and certificates are checked: `verified` or `unverified`; nil without TLS.
    package var tls: String?
    /// Lists that backends come from, such as files and host names' addresses; nil when an older node does not report them.
    package var sources: [Source]?
    /// What was counted at backends that have left the pool: with the others' counts it makes sums that never fall.
    package var former = BackendReport.Counts()
    /// Responses by status code.
    package var responses: [String: Int] = [:]
    /// Own answers and aborted exchanges, by reason.
    package var reasons: [String: Int] = [:]
    /// Answers of backends that were refused, by the rule that they broke, in words.
    package var faults: [String: Int] = [:]
    /// Seconds from the end of a request's head to the end of its response.
    package var duration = Histogram()
    /// Payload bytes.
    package var requestBytes = 0
    /// Heads included.
    package var responseBytes = 0
    /// What became of requests by their sticky cookies.
    package var sessions: [String: Int] = [:]
    /// Copies of other pools' requests that were sent here.
    package var mirrors = 0
    package var mirrorsDropped = 0
    /// Retries that the pool's budget or limit forbade.
    package var retriesRefused = 0

    package init() {}

    /// How many backends are in each state.
    package var states: [String: Int] { backends.reduce(into: [:]) { $0[$1.state.rawValue, default: 0] += 1 } }

    /// A list that a pool gets backends from.
    package struct Source: Sendable, Equatable {
        /// `host`, `srv`, `file` or `url`.
        package var kind = ""
        /// The host name, the name of the SRV records, the file's path, or the URL without what its query says.
        package var name = ""
        /// `current`; `held` while the last list stays in use without a newer one; `missing`; or `unknown` before the first answer.
        package var state = ""
        /// Addresses, records or backends in it.
        package var entries = 0
        /// Seconds since a look-up last gave the list; nil when none ever has.
        package var ageSeconds: Double?
        /// Look-ups that brought no list since the node started.
        package var failures = 0
        /// Why the last look-up failed; nil when it did not.
        package var error: String?

        package init() {}
    }
}

/// How many values fell between each two bounds.
package struct Histogram: Sendable, Equatable {
    /// Inclusive upper bounds, ascending; infinity is understood.
    package var bounds: [Double] = []
    /// Values in each bucket alone (not cumulative): one more than there are bounds, the last above every bound.
    package var counts = [0]
    package var sum = 0.0

    package init() {}

    package init(bounds: [Double], counts: [Int], sum: Double) {
        precondition(counts.count == bounds.count + 1, "a histogram needs a count for each bound and one above")
        self.bounds = bounds
        self.counts = counts
        self.sum = sum
    }
}

extension [BackendReport] {
    /// What a command names: a backend, or an entry with several addresses as if it were one.
    ///
    /// An entry is draining when all of its addresses are, and otherwise what the first of the others is.
    package func named(_ name: String) -> BackendReport? {
        if let backend = self.first(where: { $0.name == name }) { return backend }
        let parts = self.filter { $0.entry == name }
        guard var whole = parts.first(where: { $0.state != .draining }) ?? parts.first else { return nil }
        whole.name = name
        whole.entry = nil
        whole.address = parts.map(\.address).joined(separator: ", ")
        whole.inFlight.local = parts.reduce(0) { $0 + $1.inFlight.local }
        whole.inFlight.cluster = parts.reduce(0) { $0 + $1.inFlight.cluster }
        whole.counts.requests = parts.reduce(0) { $0 + $1.counts.requests }
        whole.counts.failures = parts.reduce(0) { $0 + $1.counts.failures }
        whole.keepsSessions = parts.contains(where: \.keepsSessions)
        whole.sessionsEnd = parts.compactMap(\.sessionsEnd).max()
        return whole
    }
}
