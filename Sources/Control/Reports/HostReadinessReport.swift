/// The body of `/readyz` on a health socket that a host's instances share.
///
/// The layer 4 load balancer targets the host, and any ready instance accepts the traffic. So the host is ready while
/// at least one instance is.
package struct HostReadinessReport: Sendable, Equatable, Codable {
    /// The name of the responding instance.
    package var instance: String
    package var local: ReadinessReport
    /// The readiness of the host's other instances, by name.
    package var siblings: [String: ReadinessReport.Check]

    /// Whether any instance on the host is ready.
    package var ready: Bool { local.ready || siblings.values.contains(where: \.ok) }

    package init(instance: String, local: ReadinessReport, siblings: [String: ReadinessReport.Check]) {
        self.instance = instance
        self.local = local
        self.siblings = siblings
    }

    private enum CodingKeys: String, CodingKey {
        case ready, instance, checks, siblings
        case instanceReady = "instance_ready"
    }

    /// Decodes the checks, from which `ready` and `instance_ready` are derived.
    package init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: CodingKeys.self)
        typealias Checks = [String: ReadinessReport.Check]
        instance = try container.decode(String.self, forKey: .instance)
        local = ReadinessReport(checks: try container.decode(Checks.self, forKey: .checks))
        siblings = try container.decode(Checks.self, forKey: .siblings)
    }

    /// Writes `{"ready", "instance", "instance_ready", "checks", "siblings"}`.
    package func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(ready, forKey: .ready)
        try container.encode(instance, forKey: .instance)
        try container.encode(local.ready, forKey: .instanceReady)
        try container.encode(local.checks, forKey: .checks)
        try container.encode(siblings, forKey: .siblings)
    }
}
