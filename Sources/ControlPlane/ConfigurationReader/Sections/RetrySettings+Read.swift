import ApusConfiguration

extension RetrySettings {
    /// Reads the `retries` of a pool.
    static func readForPool(_ field: ConfigurationValue) -> Self? { read(field, keys: PoolKeys.retries.map(\.name)) }

    /// Reads the `retries` of a route.
    static func readForRoute(_ field: ConfigurationValue) -> Self? { read(field, keys: RouteKeys.retries.map(\.name)) }

    private static func read(_ field: ConfigurationValue, keys: [String]) -> Self? {
        var retries = Self.defaults
        if field.isOff {
            retries.maxAttempts = 1
            return retries
        }
        guard case .mapping = field.value else {
            field.reportExpected("off or a mapping with the keys \(keys.joined(separator: ", "))")
            return nil
        }
        guard let section = ConfigurationSection(field, PoolKeys.retries, only: keys) else { return nil }
        if let reasons = section.field("on") {
            retries.readRetryConditions(reasons, statuses: section.allowedStatuses(of: "on"))
        }
        retries.maxAttempts = section.integer("attempts") ?? retries.maxAttempts
        retries.perTryTimeout = section.duration("per_try_timeout")
        retries.hedgesOnPerTryTimeout = section.boolean("hedge") ?? false
        if retries.hedgesOnPerTryTimeout, section.field("per_try_timeout") == nil {
            section.field("hedge")?.reportError("needs 'per_try_timeout', after which a second backend is tried")
        }
        retries.backendRecoveryTimeout = section.duration("wait") ?? retries.backendRecoveryTimeout
        retries.waitsForUndrain = section.field("wait") != nil
        retries.retriesNonIdempotent = section.boolean("non_idempotent") ?? false
        if section.field("budget") != nil { retries.budgetPercent = section.wholePercent("budget") }
        retries.maxConcurrentRetries = section.integer("limit")
        return retries
    }

    private mutating func readRetryConditions(_ field: ConfigurationValue, statuses: ClosedRange<Int>) {
        retriesOnConnectFailure = false
        retriesOnReset = false
        for reason in field.list(of: "reasons", limit: 64) {
            let text = reason.value.scalar ?? ""
            if text == "connect_failure" {
                retriesOnConnectFailure = true
            } else if text == "reset" {
                retriesOnReset = true
            } else if let range = reason.statuses(in: statuses, or: ["connect_failure", "reset"]) {
                retriableStatuses += range
            }
        }
        retriableStatuses = Set(retriableStatuses).sorted()
    }
}
