import ApusConfiguration
import Base
import ConfigurationReader

/// Replaces imported numbers that are out of range with the nearest valid ones, and reports each replacement.
///
/// It covers the settings whose limit is closer to the source than their default. ``InvalidSettingRemover`` removes
/// other invalid values.
struct SettingRangeAdjuster {
    let diagnostics: ImportDiagnosticCollector
    /// The position that diagnostics cite, since a setting does not record its source directive.
    let position: FilePosition

    private typealias Limit = (key: String, type: ConfigurationKey.ValueType)

    /// The pool keys to adjust; their limits also apply to the listener and route keys of the same name.
    private static let poolKeys: [String] = [
        "timeouts.connect", "timeouts.response", "timeouts.idle", "timeouts.tunnel", "timeouts.keepalive",
        "retries.per_try_timeout", "queue.timeout", "health_check.interval", "health_check.timeout",
        "passive_health.base_ejection", "passive_health.max_ejection", "slow_start.window", "sticky.cookie.ttl",
        "hash_balance_factor",
    ]
    private static let limits: [Limit] =
        [("timeouts.head", .timeout), ("timeouts.body", .timeout)] + declared(poolKeys, in: "pools") + [
            ("limits.connection_age", .timeout), ("resolver.interval", .timeout),
            ("drain.deadline", .timeout), ("cors.max_age", .duration(Route.CORS.maxAgeRange)),
            ("limits.header_size", .size(Listener.Limits.headBytesRange)),
            ("limits.requests_per_connection", .integer(1...Listener.Limits.maxRequestsPerConnection)),
            ("client_limit.connections", .integer(ClientConcurrencyLimit.maxConnectionsRange)),
        ]
    private static let rateLimits: [Limit] =
        [("per", .timeout)] + ["requests", "connections", "burst"].map { ($0, .integer(RateLimit.requestCountRange)) }
    private static let backendLimits: [Limit] =
        [("backup", .integer(0...Pool.Backend.maxBackupLevel))] + declared(["max_connections"], in: "pools.backends")

    private static func declared(_ keys: [String], in section: String) -> [Limit] {
        keys.compactMap { key in PoolKeys.all.first { $0.name == "\(section).\(key)" }.map { (key, $0.type) } }
    }

    func adjust(_ config: inout ImportedConfig) {
        config.comments += adjust(&config.settings, keyPrefix: "")
        for index in config.listeners.indices { adjust(&config.listeners[index]) }
        for index in config.pools.indices { adjust(&config.pools[index]) }
    }

    private func adjust(_ listener: inout ImportedConfig.Listener) {
        listener.comments += adjust(&listener.settings, keyPrefix: "listeners.\(listener.name).")
        for index in listener.routes.indices {
            let prefix: String = "listeners.\(listener.name).routes[\(index)]."
            let comments: [String] = adjust(&listener.routes[index].settings, keyPrefix: prefix)
            listener.routes[index].comments += comments
            guard case .list(var shares) = listener.routes[index].actionSettings["pools"] else { continue }
            listener.routes[index].comments += scaleWeights(
                of: &shares,
                at: Array(shares.indices),
                to: Route.maxSplitWeight,
                key: prefix + "pools"
            )
            listener.routes[index].actionSettings["pools"] = .list(shares)
        }
    }

    func adjustStickyTable(of pool: inout ImportedConfig.Pool) {
        let limits: [Limit] = Self.declared(["sticky.table.ttl", "sticky.table.limit"], in: "pools")
        pool.comments += adjust(&pool.settings, to: limits, keyPrefix: "pools.\(pool.name).")
    }

    private func adjust(_ pool: inout ImportedConfig.Pool) {
        pool.comments += adjust(&pool.settings, keyPrefix: "pools.\(pool.name).")
        guard case .list(var backends) = pool.settings["backends"] else { return }
        for index in backends.indices {
            guard case .mapping(var settings) = backends[index] else { continue }
            pool.comments += adjust(
                &settings,
                to: Self.backendLimits,
                keyPrefix: "pools.\(pool.name).backends[\(index)]."
            )
            backends[index] = .mapping(settings)
        }
        // Only backends of the same backup level share traffic.
        for level in Dictionary(grouping: backends.indices, by: { backends[$0].settings["backup"]?.text }).values {
            pool.comments += scaleWeights(
                of: &backends,
                at: level,
                to: Pool.Backend.maxWeight,
                key: "pools.\(pool.name).backends"
            )
        }
        pool.settings["backends"] = .list(backends)
    }

    /// Adjusts one section, and returns the comments for the generated file.
    private func adjust(_ settings: inout Settings, to limits: [Limit] = Self.limits, keyPrefix: String) -> [String] {
        guard !settings.isEmpty else { return [] }
        return adjustRateLimits(in: &settings, keyPrefix: keyPrefix + "rate_limit.")
            + limits.compactMap { key, limit in
                guard let old = settings[key]?.text, let new = limit.replacement(for: old)?.text else { return nil }
                settings[key] = .text(new)
                let admitsMore: Bool =
                    key == "per" || ["requests", "connections", "client_limit.connections"].contains(key) && new == "1"
                return diagnostics.add(
                    admitsMore ? .unprotected : .changed,
                    keyPrefix + key,
                    at: position,
                    "\(old) is out of range; Apus uses \(new)"
                )
            }
    }

    private func adjustRateLimits(in settings: inout Settings, keyPrefix: String) -> [String] {
        guard var rates = settings["rate_limit"]?.elements.map(\.settings) else { return [] }
        let comments: [String] = rates.indices.flatMap {
            extendRatePeriod(in: &rates[$0], keyPrefix: keyPrefix)
                + adjust(&rates[$0], to: Self.rateLimits, keyPrefix: keyPrefix)
        }
        settings["rate_limit"] = rates.count == 1 ? .mapping(rates[0]) : .list(rates.map(Setting.mapping))
        return comments
    }

    /// Converts a rate limit whose period is below one second to the same rate per second.
    private func extendRatePeriod(in settings: inout Settings, keyPrefix: String) -> [String] {
        guard let text = settings["per"]?.text,
            let period = UnitConverter.parseMilliseconds(text, defaultUnitMilliseconds: 1), 1..<1_000 ~= period
        else { return [] }
        settings["per"] = "1s"
        for key in ["requests", "connections"] {
            settings["burst"] = settings["burst"] ?? settings[key]
            settings[key] = settings[key]?.text.flatMap(Int.init).map {
                .text("\(Int(Int32(clamping: $0)) * 1_000 / period)")
            }
        }
        let advice: String = "\(text) is out of range; Apus allows the same rate over 1s"
        return [diagnostics.add(.changed, keyPrefix + "per", at: position, advice)]
    }

    /// Scales weights down if any is too large, and returns a comment if rounding changes their ratios.
    private func scaleWeights(of entries: inout [Setting], at indices: [Int], to limit: Int, key: String) -> [String] {
        let weights: [Int] = indices.map { entries[$0].settings["weight"]?.text.flatMap(Int.init) ?? 1 }
        guard let largest = weights.max(), largest > limit else { return [] }
        let commonDivisor: Int = weights.filter { $0 > 0 }.reduce(0, Int.greatestCommonDivisor)
        let isExact: Bool = largest / commonDivisor <= limit
        let divisor: Double = isExact ? Double(commonDivisor) : Double(largest) / Double(limit)
        for (index, weight) in zip(indices, weights) where weight > 1 {
            var settings: Settings = entries[index].settings
            settings["weight"] = .text("\(max(1, Int((Double(weight) / divisor).rounded())))")
            entries[index] = .mapping(settings)
        }
        let advice: String = "the weights were scaled to at most \(limit) and rounded; check their ratios"
        return isExact ? [] : [diagnostics.add(.changed, key, at: position, advice)]
    }
}

extension ConfigurationKey.ValueType {
    /// Returns the nearest valid value, or nil if `text` is in range or is not a number.
    fileprivate func replacement(for text: String) -> Setting? {
        switch self {
        case .integer(let range): Int(text).flatMap(range.exceededBound).map { .text("\($0)") }
        case .percentage(let syntax):
            Self.integer(Int(syntax.range.lowerBound)...Int(syntax.range.upperBound)).replacement(for: text)
        case .size(let range):
            UnitConverter.parseFormattedSize(text).flatMap(range.exceededBound)
                .map { .text(UnitConverter.formatted(bytes: $0)) }
        case .duration(let range):
            UnitConverter.parseMilliseconds(text, defaultUnitMilliseconds: 1)
                .flatMap((0...Int(range.upperBound / .milliseconds(1))).exceededBound)
                .flatMap(UnitConverter.timeoutSetting)
        default: nil
        }
    }
}

extension ClosedRange<Int> {
    /// Returns the bound that a value lies beyond, or nil if the value is in range.
    fileprivate func exceededBound(_ value: Int) -> Int? {
        value < lowerBound ? lowerBound : value > upperBound ? upperBound : nil
    }
}
