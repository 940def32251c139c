extension PassiveHealth {
    /// Reads `passive_health`; nil for `off`.
    static func read(_ field: ConfigurationValue) -> Self? {
        if field.isOff { return nil }
        let keys = [
            "consecutive_failures", "statuses", "window", "base_ejection", "max_ejection", "max_ejected_percent",
        ]
        guard case .mapping = field.value else {
            field.failExpecting("off or a mapping with the keys \(keys.joined(separator: ", "))")
            return nil
        }
        guard let section = Section(field, keys: keys) else { return nil }
        var passive = PassiveHealth.defaults
        passive.consecutiveFailures = section.read("consecutive_failures", default: passive.consecutiveFailures) {
            $0.integer(in: 1...10_000)
        }
        passive.statuses = section.read("statuses", default: passive.statuses, readStatuses)
        passive.window = section.read("window", default: passive.window) { $0.duration(in: .zero ... .seconds(86_400)) }
        passive.baseEjection = section.read("base_ejection", default: passive.baseEjection) {
            $0.duration(in: .timeouts)
        }
        passive.maxEjection = section.read("max_ejection", default: max(passive.maxEjection, passive.baseEjection)) {
            $0.duration(in: .timeouts)
        }
        passive.maxEjectedPercent = section.read("max_ejected_percent", default: passive.maxEjectedPercent) {
            $0.integer(in: 0...100)
        }
        if passive.maxEjection < passive.baseEjection, let field = section.field("max_ejection") {
            field.fail("must not be shorter than base_ejection (\(Quantity.format(passive.baseEjection)))")
        }
        return passive
    }

    /// Parses the statuses and status ranges that count as failures; empty for `off`.
    private static func readStatuses(_ field: ConfigurationValue) -> [ClosedRange<Int>] {
        if field.isOff { return [] }
        return field.list(of: "statuses", limit: 100)
            .compactMap { HealthCheck.readStatuses($0, in: 500...599) }
    }
}
