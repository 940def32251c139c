import ApusConfiguration

extension PassiveHealth {
    /// Reads `passive_health`; nil for `off`.
    static func read(_ field: ConfigurationValue) -> Self? {
        if field.isOff { return nil }
        let keys: [String] = PoolKeys.passiveHealth.map(\.name)
        guard case .mapping = field.value else {
            field.reportExpected("off or a mapping with the keys \(keys.joined(separator: ", "))")
            return nil
        }
        guard let section = ConfigurationSection(field, PoolKeys.passiveHealth) else { return nil }
        var passive = PassiveHealth.defaults
        passive.consecutiveFailures = section.integer("consecutive_failures") ?? passive.consecutiveFailures
        passive.failureStatuses = section.statuses("statuses", limit: 100) ?? passive.failureStatuses
        passive.deduplicationWindow = section.duration("window") ?? passive.deduplicationWindow
        passive.baseEjectionTime = section.duration("base_ejection") ?? passive.baseEjectionTime
        passive.maxEjectionTime =
            section.duration("max_ejection") ?? max(passive.maxEjectionTime, passive.baseEjectionTime)
        passive.hasExplicitTimes = section.field("base_ejection") != nil || section.field("max_ejection") != nil
        passive.maxEjectedPercent = section.wholePercent("max_ejected_percent") ?? passive.maxEjectedPercent
        if passive.maxEjectionTime < passive.baseEjectionTime, let field = section.field("max_ejection") {
            field.reportError(
                "must not be shorter than base_ejection (\(QuantitySyntax.format(passive.baseEjectionTime)))"
            )
        }
        return passive
    }
}
