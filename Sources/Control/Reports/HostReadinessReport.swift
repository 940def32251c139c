/// Whether a host should receive traffic; the body of `/readyz` on a health socket that the host's instances share.
///
/// The front sends to the host, and whichever instances are ready take what comes: so the host is ready while any is.
package struct HostReadinessReport: Sendable, Equatable, Codable {
    /// The name of the instance that answers.
    package var instance: String
    package var own: ReadinessReport
    /// The other instances by name: whether each is known to be ready, and why not.
    package var siblings: [String: ReadinessReport.Check]

    /// True when the instance that answers or any other is ready.
    package var ready: Bool { own.ready || siblings.values.contains(where: \.ok) }

    package init(instance: String, own: ReadinessReport, siblings: [String: ReadinessReport.Check]) {
        self.instance = instance
        self.own = own
        self.siblings = siblings
    }

    private enum CodingKeys: String, CodingKey {
        case ready, instance, checks, siblings
        case instanceReady = "instance_ready"
    }

    /// Reads the checks; both verdicts follow from them.
    package init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: CodingKeys.self)
        typealias Checks = [String: ReadinessReport.Check]
        instance = try container.decode(String.self, forKey: .instance)
        own = ReadinessReport(checks: try container.decode(Checks.self, forKey: .checks))
        siblings = try container.decode(Checks.self, forKey: .siblings)
    }

    /// Writes `{"ready", "instance", "instance_ready", "checks", "siblings"}`.
    package func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(ready, forKey: .ready)
        try container.encode(instance, forKey: .instance)
        try container.encode(own.ready, forKey: .instanceReady)
        try container.encode(own.checks, forKey: .checks)
        try container.encode(siblings, forKey: .siblings)
    }
}
