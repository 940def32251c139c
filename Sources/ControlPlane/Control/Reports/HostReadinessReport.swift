/// The body of `/readyz` on a health socket that a host's instances share.
///
/// The layer 4 load balancer targets the host, and any ready instance accepts the traffic. So the host is ready while
/// at least one instance is.
package struct HostReadinessReport: Sendable, Equatable, Codable {
    /// The name of the responding instance.
    package var instance: String
    package var instanceReadiness: ReadinessReport
    /// The readiness of the host's other instances, by name.
    package var siblingReadiness: [String: ReadinessReport.Check]

    /// Whether any instance on the host is ready.
    package var ready: Bool { instanceReadiness.ready || siblingReadiness.values.contains(where: \.ok) }

    package init(
        instance: String,
        instanceReadiness: ReadinessReport,
        siblingReadiness: [String: ReadinessReport.Check]
    ) {
        self.instance = instance
        self.instanceReadiness = instanceReadiness
        self.siblingReadiness = siblingReadiness
    }

    private enum CodingKeys: String, CodingKey {
        case ready, instance, readinessChecks = "checks", siblingReadiness = "siblings"
        case instanceReady = "instance_ready"
    }

    /// Decodes the report, recomputing `ready` and `instance_ready` from the individual readiness checks.
    package init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: CodingKeys.self)
        typealias Checks = [String: ReadinessReport.Check]
        instance = try container.decode(String.self, forKey: .instance)
        instanceReadiness = ReadinessReport(checks: try container.decode(Checks.self, forKey: .readinessChecks))
        siblingReadiness = try container.decode(Checks.self, forKey: .siblingReadiness)
    }

    /// Writes `{"ready", "instance", "instance_ready", "checks", "siblings"}`.
    package func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(ready, forKey: .ready)
        try container.encode(instance, forKey: .instance)
        try container.encode(instanceReadiness.ready, forKey: .instanceReady)
        try container.encode(instanceReadiness.checks, forKey: .readinessChecks)
        try container.encode(siblingReadiness, forKey: .siblingReadiness)
    }
}
