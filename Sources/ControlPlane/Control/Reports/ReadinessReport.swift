/// Whether this node should receive traffic, with every check that decides it; the body of `/readyz`.
package struct ReadinessReport: Sendable, Equatable, Codable {
    /// The readiness checks by name.
    ///
    /// The names are part of the public API.
    package var checks: [String: Check]

    package struct Check: Sendable, Equatable, Codable {
        package var ok: Bool
        /// A human-readable explanation of why the readiness check passes or fails.
        package var detail: String

        private enum CodingKeys: String, CodingKey { case ok, detail }

        package init(ok: Bool, detail: String) {
            self.ok = ok
            self.detail = detail
        }
    }

    /// The `draining` check of a node that is shutting down.
    package static let shuttingDown: Check = Check(ok: false, detail: "draining")

    /// Whether all checks pass.
    package var ready: Bool { checks.values.allSatisfy(\.ok) }

    package init(checks: [String: Check]) {
        self.checks = checks
    }

    private enum CodingKeys: String, CodingKey {
        case ready, checks
    }

    /// Decodes the report, recomputing `ready` from the individual readiness checks.
    package init(from decoder: any Decoder) throws {
        checks = try decoder.container(keyedBy: CodingKeys.self).decode([String: Check].self, forKey: .checks)
    }

    /// Writes `{"ready", "checks"}`.
    package func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(ready, forKey: .ready)
        try container.encode(checks, forKey: .checks)
    }
}

/// The body of `/livez`.
struct LivenessReport: Codable, Equatable {
    var live: Bool
    var checks: [String: ReadinessReport.Check]

    private enum CodingKeys: String, CodingKey { case live, checks }

    init(live: Bool) {
        self.live = live
        let detail = live ? "the process is responsive" : "the process is unhealthy"
        checks = ["process": .init(ok: live, detail: detail)]
    }
}
