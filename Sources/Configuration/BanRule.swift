/// An entry of `ban`: which offenses get a client banned, and for how long.
package struct BanRule: Sendable, Equatable {
    /// The offenses to count, besides ``statuses`` and ``paths``.
    package var offenses: Set<Offense> = []
    /// Response statuses that count as offenses, whether local or from a backend.
    package var statuses: [ClosedRange<Int>] = []
    /// Path prefixes that no legitimate client requests.
    package var paths: [String] = []
    /// The cluster-wide number of offenses that triggers a ban, 1 to 10,000.
    ///
    /// Default 10, or 1 if only ``paths`` are counted.
    package var count = 10
    /// `within`: the period over which offenses are counted, 1 s to 24 h.
    package var window = Duration.seconds(600)
    /// `for`: how long the first ban lasts; each further one lasts twice as long as the one before.
    package var duration = Duration.seconds(600)
    /// `max`: the maximum ban duration.
    package var maxDuration = Duration.seconds(86_400)
    /// The key that identifies a client; nil, the default, uses its IP address.
    package var key: Pool.HashKey?
    /// Clients exempt from bans on all listeners.
    package var except: [AddressRange] = []
    /// Blocklists of addresses that the listener rejects.
    package var lists: [BanList] = []

    package enum Offense: String, Sendable, CaseIterable {
        /// A request was rejected by a limit, by a route or as malformed.
        case refusals
        /// A password or a token was wrong.
        case failedLogins = "failed_logins"
        case requests
    }

    /// Whether the rule counts any offense; it may have only blocklists or exemptions.
    package var countsOffenses: Bool { !offenses.isEmpty || !statuses.isEmpty || !paths.isEmpty }
}

/// The source of an externally maintained IP blocklist.
package enum BanList: Sendable, Equatable {
    case file(String)
    case url(Pool.RemoteList)

    /// The path or URL that identifies the list; may contain secrets.
    package var location: String {
        switch self {
        case .file(let path): path
        case .url(let list): list.url
        }
    }

    /// The name shown in logs and reports.
    package var name: String { if case .url(let list) = self { list.name } else { location } }
}

extension Configuration {
    /// The clients that any rule exempts from bans.
    package var banExemptions: [AddressRange] {
        listeners.flatMap { $0.bans + $0.routes.flatMap(\.bans) }.flatMap(\.except)
    }
}
