import Statistics

/// Something that needs an operator's attention, as `apus status` and the dashboard show it.
package struct ClusterProblem: Sendable, Equatable, Codable {
    package enum Level: String, Sendable, Codable {
        /// Requests fail because of the problem.
        case error
        case warning
    }

    /// The category of a problem, which is a label of `apus_problems`.
    package enum Kind: String, Sendable, CaseIterable {
        case poolDown = "pool_down"
        case requestsFailing = "requests_failing"
        case backendFailing = "backend_failing"
        case backendDown = "backend_down"
        case overloaded = "overloaded"
        case localErrors = "local_errors"
        case proxyHeader = "proxy_header"
        case activeBackend = "active_backend"
        case noSpareHost = "no_spare_host"
        case backendList = "backend_list"
        case reload = "reload"
        case revision = "revision"
        case configurationMismatch = "configuration_mismatch"
        case memberLost = "member_lost"
        case memberBlocked = "member_blocked"
        case crashed = "crashed"
        case notReady = "not_ready"
        case seed = "seed"
        case certificate = "certificate"
        case renewalOverdue = "renewal_overdue"
        case stateFile = "state_file"
        case unusableFile = "unusable_file"
        case configurationSource = "configuration_source"
    }

    /// A piece of the problem's sentence.
    package struct Part: Sendable, Equatable, Codable, ExpressibleByStringInterpolation {
        var text: String
        /// What the text names: `[nodes]`, `[certificates]`, `[pools, POOL]` or `[pools, POOL, BACKEND]`.
        var subject: [String]?

        private enum CodingKeys: String, CodingKey { case text, subject }

        package init(stringLiteral text: String) { self.text = text }

        init(_ text: String, subject: String...) { (self.text, self.subject) = (text, subject) }
    }

    package var level: Level
    /// The raw value of a ``Kind``, which may be from a newer release.
    package var kind: String?
    var parts: [Part]

    private enum CodingKeys: String, CodingKey { case level, kind, parts }

    /// Describes a problem that a member has reported, whose kind this release may not know.
    init(_ reported: NodeProblem, _ parts: [Part]) {
        (self.level, self.kind, self.parts) = (Level(rawValue: reported.level) ?? .warning, reported.kind, parts)
    }

    init(_ level: Level, _ kind: Kind, _ parts: [Part]) {
        (self.level, self.kind, self.parts) = (level, kind.rawValue, parts)
    }

    /// The pool that has the problem, if any.
    package var pool: String? { parts.first { $0.subject?.first == "pools" }?.subject?.dropFirst().first }

    package var text: String { parts.map(\.text).joined() }
}
