/// An entry of `ban`: which offenses get a client banned, and for how long.
package struct BanRule: Sendable, Equatable {
    /// The kinds of event that count toward a ban, in addition to the configured statuses and paths.
    package var offenses: Set<Offense> = []
    /// Response statuses that count as offenses, whether local or from a backend.
    package var offendingStatuses: [ClosedRange<Int>] = []
    /// Path prefixes that no legitimate client requests; a request for one counts toward a ban.
    package var offendingPathPrefixes: [String] = []
    /// The cluster-wide number of offenses that triggers a ban, 1 to 10,000.
    ///
    /// Default 10, or 1 if only ``offendingPathPrefixes`` are counted.
    package var offenseThreshold = 10
    /// `within`: the period over which offenses are counted, 1 s to 24 h.
    package var window: Duration
    /// `for`: how long the first ban lasts; each further one lasts twice as long as the one before.
    package var initialBanDuration = Duration.seconds(600)
    /// `max`: the maximum ban duration.
    package var maxBanDuration = Duration.seconds(86_400)
    /// The key that identifies a client; nil, the default, uses its IP address.
    package var clientKey: Pool.HashKey?
    /// Clients exempt from bans on all listeners.
    package var exemptAddresses: [AddressRange] = []
    /// Blocklists of addresses that the listener rejects.
    package var blocklists: [IPBlocklistSource] = []

    package init(window: Duration = .seconds(600)) {
        self.window = window
    }

    package enum Offense: String, Sendable, CaseIterable {
        /// Counts requests that were rejected by a limit, by a route or as malformed.
        case refusals
        /// Counts requests with a wrong password or token.
        case failedLogins = "failed_logins"
        case requests
    }

    /// Whether the rule bans clients for their behavior, rather than only listing blocklists or exemptions.
    package var countsOffenses: Bool {
        !offenses.isEmpty || !offendingStatuses.isEmpty || !offendingPathPrefixes.isEmpty
    }
}

/// The source of an externally maintained IP blocklist.
package enum IPBlocklistSource: Sendable, Equatable {
    case file(String)
    case url(Pool.RemoteList)

    /// The path or URL that identifies the blocklist; may contain secrets.
    package var location: String {
        switch self {
        case .file(let path): path
        case .url(let list): list.url
        }
    }

    /// The blocklist's name in logs and reports.
    package var name: String { if case .url(let list) = self { list.displayName } else { location } }

    /// The maximum size of a blocklist in bytes.
    package static let maxListBytes = 64 << 20
}

extension Configuration {
    /// The client address ranges that any listener or route exempts from bans.
    package var banExemptions: [AddressRange] {
        listeners.flatMap { $0.banRules + $0.routes.flatMap(\.banRules) }.flatMap(\.exemptAddresses)
    }
}
