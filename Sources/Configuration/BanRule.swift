/// An element of `ban`: what counts against a client, and for how long it is refused when that is too much.
package struct BanRule: Sendable, Equatable {
    /// What counts, besides ``statuses`` and ``paths``.
    package var offenses: Set<Offense> = []
    /// Statuses of answers that count, whoever gives them.
    package var statuses: [ClosedRange<Int>] = []
    /// Beginnings of paths that no regular client asks for.
    package var paths: [String] = []
    /// How many lead to a ban, over all nodes, 1 to 10,000.
    ///
    /// Default 10, and 1 where only ``paths`` count.
    package var count = 10
    /// `within`, 1 s to 24 h.
    package var window = Duration.seconds(600)
    /// `for`: how long the first ban lasts; each further one lasts twice as long as the one before.
    package var duration = Duration.seconds(600)
    /// `max`: how long a ban lasts at most.
    package var longest = Duration.seconds(86_400)
    /// What tells clients apart; nil, the default, for their addresses.
    package var key: Pool.HashKey?
    /// Clients that no listener ever refuses for a ban.
    package var except: [AddressRange] = []
    /// Addresses that the listener refuses.
    package var lists: [BanList] = []

    package enum Offense: String, Sendable, CaseIterable {
        /// The node has refused a request by a limit, by a route, or as malformed.
        case refusals
        /// A password or a token was wrong.
        case failedSignIns = "failed_sign_ins"
        case requests
    }

    /// Whether anything counts; a rule may have lists or exceptions alone.
    package var countsAnything: Bool { !offenses.isEmpty || !statuses.isEmpty || !paths.isEmpty }
}

/// Where a list of addresses and networks is that others keep.
package enum BanList: Sendable, Equatable {
    case file(String)
    case url(Pool.RemoteList)

    /// What tells it from other lists; it may have secrets.
    package var place: String {
        switch self {
        case .file(let path): path
        case .url(let list): list.url
        }
    }

    /// What logs and reports call it.
    package var name: String { if case .url(let list) = self { list.name } else { place } }
}

extension Configuration {
    /// Clients that no ban holds for: those that any rule excepts.
    package var neverBanned: [AddressRange] {
        listeners.flatMap { $0.bans + $0.routes.flatMap(\.bans) }.flatMap(\.except)
    }
}
