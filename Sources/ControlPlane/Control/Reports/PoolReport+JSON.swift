import Base
package import Statistics

// The JSON form of pools and backends. `/v1/pools` reports one node's counters and overrides, and `/v1/cluster` reports
// cluster-wide traffic.

extension PoolReport: JSONFieldCodable {
    package mutating func encodeOrDecodeFields(_ json: inout JSONFieldCoder) throws {
        try json.field("name", &name)
        try json.field("algorithm", &algorithm)
        try json.optionalField("origin", &configurationSource)
        try json.optionalField("active", &active)
        try json.optionalField("cache_requests", &cacheRequests)
        try json.optionalField("max_connections", &maxConnections)
        if json.includesTrafficStats {
            try json.field("waiting", &queuedRequestCount)
            try json.field("traffic", &traffic)
            var (states, shown) = (backendCountsByState, omitsBackends ? nil : backends)
            var instead = omitsBackends ? failingBackends : nil
            try json.field("states", &states)
            var standbys: Int? = active == nil ? nil : backends.count(where: \.isStandby)
            try json.optionalField("standbys", &standbys)
            try json.optionalField("backends", &shown)
            try json.optionalField("troubled", &instead)
            backends = shown ?? []
        } else {
            try json.optionalField("tls", &tlsVerification)
            try json.optionalField("limit_mode", &connectionLimitMode)
            try json.optionalField("limit_mode_reason", &approximateLimitReason)
            try json.field("backends", &backends)
            try json.optionalField("zones", &zones)
            try json.optionalField("sources", &discoverySources)
        }
    }
}

extension PoolReport {
    /// A backend that is down or has the highest failure rate in its pool.
    private struct FailingBackend: Codable {
        var backend: String
        var state: BackendReport.State
        var reason: String?

        private enum CodingKeys: String, CodingKey { case backend, state, reason }
    }

    /// The backends to highlight when a report omits the pool's full backend list: the first few that are down, then
    /// the one with the highest failure rate.
    private var failingBackends: [FailingBackend]? {
        let down = backends.lazy.filter(\.isUnexpectedlyDown).prefix(Self.maxListedBackends)
        let all = Array(down) + [worstBackend].compactMap(\.self)
        return all.isEmpty ? nil : all.map { FailingBackend(backend: $0.name, state: $0.state, reason: $0.downReason) }
    }
}

extension BackendReport: JSONFieldCodable {
    package mutating func encodeOrDecodeFields(_ json: inout JSONFieldCoder) throws {
        try json.field("name", &name)
        try json.field("entry", &configuredEntryName)
        try json.field("address", &address)
        try json.field("zone", &zone)
        try json.field("state", &state)
        try json.field("last_success", &lastSuccessUnixSeconds)
        try json.field("weight", &weight)
        try json.fieldWithDefault("configured_weight", &configuredWeight, ifMissing: weight)
        try json.fieldWithDefault("effective_weight", &effectiveWeight, ifMissing: Double(weight))
        try json.optionalField("weight_reason", &weightReason)
        try json.optionalField("failing", &failing)
        try json.optionalField("recent_failures", &recentFailures)
        try json.optionalField("drain_reason", &drainReason)
        try json.optionalField("idle_reason", &idleReason)
        try json.optionalField("max_connections", &maxConnections)
        var standby: Bool? = isStandby ? true : nil
        try json.optionalField("standby", &standby)
        isStandby = standby == true
        try json.fieldWithDefault("keeps_sessions", &servesStickySessions, ifMissing: false)
        var number = recentStickySessions?.estimate
        try json.optionalField("sessions", &number)
        recentStickySessions = recentStickySessions ?? number.map(StickySessionCountEstimator.init)
        if json.includesTrafficStats {
            try json.optionalField("reason", &downReason)
            try json.field("down_seconds", &downSeconds)
            try json.field("warmth", &slowStartPercent)
            try json.optionalField("weight_decision", &weightOverride)
            try json.optionalField("drain_decision", &activeDrainOverride)
            try json.field("traffic", &traffic)
            try json.field("in_flight_here", &inFlight.local)
            try json.optionalField("elsewhere", &differingStates)
        } else {
            try json.nullableField("down", &downStatus)
            try json.nullableField("override", &weightAndDrainOverrides)
            try json.field("in_flight", &inFlight)
            try json.field("requests", &counts.requests)
            try json.field("failures", &counts.failures)
            try json.optionalField("sessions_end", &drainDeadlineUnixSeconds)
            try json.optionalField("tunnels_end", &tunnelDeadlineUnixSeconds)
            try json.optionalField("backup", &backupLevel)
            try json.optionalField("other_addresses", &otherAddresses)
        }
    }
}

extension BackendReport {
    /// The weight and drain overrides, or nil if there are none.
    fileprivate var weightAndDrainOverrides: Override? {
        get { weightOverride == nil && drainOverride == nil ? nil : Override(weightOverride, drainOverride) }
        set { (weightOverride, drainOverride) = (newValue?.weight, newValue?.drain) }
    }

    fileprivate struct Override: JSONFieldCodable {
        var weight: ActiveOverride<Int>?
        var drain: ActiveOverride<Bool>?

        init() {}

        init(_ weight: ActiveOverride<Int>?, _ drain: ActiveOverride<Bool>?) {
            (self.weight, self.drain) = (weight, drain)
        }

        mutating func encodeOrDecodeFields(_ json: inout JSONFieldCoder) throws {
            try json.nullableField("weight", &weight)
            try json.nullableField("drain", &drain)
        }
    }
}

extension BackendReport.InFlightCounts: JSONFieldCodable {
    package mutating func encodeOrDecodeFields(_ json: inout JSONFieldCoder) throws {
        try json.field("local", &local)
        try json.field("cluster", &cluster)
    }
}

extension BackendReport.ActiveOverride: JSONFieldCodable {
    package mutating func encodeOrDecodeFields(_ json: inout JSONFieldCoder) throws {
        try json.field("origin", &originNode)
        if json.includesTrafficStats {
            var seconds = secondsUntilExpiry.map { UInt64(clamping: $0) }
            try json.optionalField("expires_seconds", &seconds)
            secondsUntilExpiry = seconds.map { Double($0) }
        } else {
            try json.nullableField("value", &value)
            try json.nullableField("expires_seconds", &secondsUntilExpiry)
        }
    }
}

extension PoolReport.DiscoverySource: JSONFieldCodable {
    package mutating func encodeOrDecodeFields(_ json: inout JSONFieldCoder) throws {
        try json.field("kind", &kind)
        try json.field("name", &name)
        try json.field("state", &state)
        try json.field("entries", &entryCount)
        try json.nullableField("age_seconds", &secondsSinceLastSuccess)
        try json.field("failures", &failedLookupCount)
        try json.nullableField("error", &lastLookupError)
    }
}

/// The body of `/v1/pools`.
struct PoolsDocument: Codable {
    var pools: [PoolReport]
    /// The errors of configuration sources other than the main file, or nil if there are none.
    var sourceErrors: [ConfigurationSourceDiagnostic]?

    private enum CodingKeys: String, CodingKey { case pools, sourceErrors = "faults" }
}
