extension RetrySettings {
    /// The allowed number of attempts per request.
    private static let attemptsRange = 1...5
    private static let retriableStatusRange = 400...599
    /// The `retries` keys allowed on a route; all others can be set only on a pool.
    private static let keysAllowedOnRoute = ["on", "attempts", "per_try_timeout", "hedge", "non_idempotent", "wait"]

    /// Reads the `retries` of a pool.
    static func readForPool(_ field: ConfigurationValue) -> Self? {
        read(field, keys: keysAllowedOnRoute + ["budget", "limit"])
    }

    /// Reads the `retries` of a route.
    static func readForRoute(_ field: ConfigurationValue) -> Self? {
        read(field, keys: keysAllowedOnRoute)
    }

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
        guard let section = ConfigurationSection(field, keys: keys) else { return nil }
        if let reasons = section.field("on") { retries.readRetryConditions(reasons) }
        retries.maxAttempts = section.read("attempts", default: retries.maxAttempts) { $0.integer(in: attemptsRange) }
        retries.perTryTimeout = section.readOptional("per_try_timeout") { $0.duration(in: .validTimeouts) }
        retries.hedgesOnPerTryTimeout = section.read("hedge", default: false) { $0.boolean() }
        if retries.hedgesOnPerTryTimeout, section.field("per_try_timeout") == nil {
            section.field("hedge")?.reportError("needs 'per_try_timeout', after which a second backend is tried")
        }
        retries.backendRecoveryTimeout = section.read("wait", default: retries.backendRecoveryTimeout) {
            $0.duration(in: .zero ... .seconds(60))
        }
        retries.retriesNonIdempotent = section.read("non_idempotent", default: false) { $0.boolean() }
        if let budget = section.field("budget") { retries.budgetPercent = budget.parsePercentage() }
        retries.maxConcurrentRetries = section.readOptional("limit") { $0.integer(in: 1...1_000_000) }
        return retries
    }

    private mutating func readRetryConditions(_ field: ConfigurationValue) {
        retriesOnConnectFailure = false
        retriesOnReset = false
        for reason in field.list(of: "reasons", limit: 64) {
            let text = reason.value.scalar ?? ""
            if text == "connect_failure" {
                retriesOnConnectFailure = true
            } else if text == "reset" {
                retriesOnReset = true
            } else if let status = QuantitySyntax.parseInteger(text), Self.retriableStatusRange.contains(status) {
                retriableStatuses.append(status)
            } else {
                reason.reportExpected("connect_failure, reset or a status 400 to 599")
            }
        }
        retriableStatuses = Set(retriableStatuses).sorted()
    }
}

extension ConfigurationValue {
    /// Parses a percentage such as `20%`; nil for `off`, or after reporting an invalid value.
    func parsePercentage() -> Int? {
        if isOff { return nil }
        if let text = value.scalar, text.hasSuffix("%"),
            let number = QuantitySyntax.parseInteger(String(text.dropLast())),
            (0...100).contains(number)
        {
            return number
        }
        let number = value.scalar.flatMap(QuantitySyntax.parseInteger)
        reportExpected("off or a percentage such as 20%", remedy: number.map { "write \($0)%" })
        return nil
    }
}
