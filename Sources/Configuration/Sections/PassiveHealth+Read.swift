extension PassiveHealth {
    /// Reads `passive_health`; nil for `off`.
    static func read(_ field: ConfigurationValue) -> Self? {
        if field.isOff { return nil }
        let keys = [
            "consecutive_failures", "statuses", "window", "base_ejection", "max_ejection", "max_ejected_percent",
        ]
        guard case .mapping = field.value else {
            field.reportExpected("off or a mapping with the keys \(keys.joined(separator: ", "))")
            return nil
        }
        guard let section = ConfigurationSection(field, keys: keys) else { return nil }
        var passive = PassiveHealth.defaults
        passive.consecutiveFailures = section.read("consecutive_failures", default: passive.consecutiveFailures) {
            $0.integer(in: 1...10_000)
        }
        passive.failureStatuses = section.read("statuses", default: passive.failureStatuses, readStatuses)
        passive.deduplicationWindow = section.read("window", default: passive.deduplicationWindow) {
            $0.duration(in: .zero ... .seconds(86_400))
        }
        passive.baseEjectionTime = section.read("base_ejection", default: passive.baseEjectionTime) {
            $0.duration(in: .validTimeouts)
        }
        passive.maxEjectionTime = section.read(
            "max_ejection",
            default: max(passive.maxEjectionTime, passive.baseEjectionTime)
        ) {
            $0.duration(in: .validTimeouts)
        }
        passive.maxEjectedPercent = section.read("max_ejected_percent", default: passive.maxEjectedPercent) {
            $0.integer(in: 0...100)
        }
        if passive.maxEjectionTime < passive.baseEjectionTime, let field = section.field("max_ejection") {
            field.reportError(
                "must not be shorter than base_ejection (\(QuantitySyntax.format(passive.baseEjectionTime)))"
            )
        }
        return passive
    }

    /// Parses the statuses and status ranges that count as failures; empty for `off`.
    private static func readStatuses(_ field: ConfigurationValue) -> [ClosedRange<Int>] {
        if field.isOff { return [] }
        return field.list(of: "statuses", limit: 100)
            .compactMap { HealthCheck.readStatusRange($0, within: 500...599) }
    }
}
