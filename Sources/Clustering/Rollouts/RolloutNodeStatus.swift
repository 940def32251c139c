package import Base
import Statistics

/// Counts of a node's request outcomes, since startup or within an interval.
package struct RequestOutcomeCounts: BinaryPackable, Sendable, Equatable {
    package var requests = 0
    /// Requests that failed because of the node or a backend.
    package var failures = 0
    /// The part of ``failures`` that a route's `respond` asked for, such as a maintenance page.
    package var configuredFailures: Int = 0
    /// Requests with a 4xx status, and failed TLS handshakes.
    package var clientErrors = 0
    /// The total number of responses, used to compute the fraction of each kind, such as redirects.
    package var responses = 0
    package var redirects = 0
    /// Responses with a 2xx status that Apus generated.
    package var localResponses = 0
    package var responsesToBannedClients = 0
    /// Failures and rejections by status and by reason, for display.
    package var errorCountsByReason: [String: Int] = [:]
    /// A latency histogram with the buckets of ``TrafficStats/durationBucketBounds`` plus an overflow bucket.
    package var durationBucketCounts = [Int](repeating: 0, count: TrafficStats.durationBucketBounds.count + 1)
    /// The part of ``durationBucketCounts`` that the cache served.
    package var hitBucketCounts: [Int] = [Int](repeating: 0, count: TrafficStats.durationBucketBounds.count + 1)

    /// Like ``durationBucketCounts``, for the time that clients waited for the response head.
    package var headBucketCounts: [Int] = [Int](repeating: 0, count: TrafficStats.durationBucketBounds.count + 1)
    /// The part of ``headBucketCounts`` that the cache served.
    package var hitHeadBucketCounts: [Int] = [Int](repeating: 0, count: TrafficStats.durationBucketBounds.count + 1)

    package init() {}

    /// The same outcomes, with durations that end at the response head.
    var timedToHead: Self {
        var result: Self = self
        (result.durationBucketCounts, result.hitBucketCounts) = (headBucketCounts, hitHeadBucketCounts)
        return result
    }

    var hits: Int { hitBucketCounts.reduce(0, &+) }

    /// The same outcomes, with cache hits removed from the requests and their durations.
    var withoutHits: Self {
        var cached = Self()
        (cached.requests, cached.durationBucketCounts, cached.hitBucketCounts) = (
            hits, hitBucketCounts, hitBucketCounts
        )
        return self - cached
    }

    package static func + (one: Self, other: Self) -> Self { one.combined(with: other, by: &+) }

    /// Subtracts earlier request counts, clamping each result to zero, since removing a pool can lower a node's totals.
    package static func - (one: Self, other: Self) -> Self { one.combined(with: other) { max(0, $0 - $1) } }

    private func combined(with other: Self, by combine: (Int, Int) -> Int) -> Self {
        var result = Self()
        (result.requests, result.failures) = (combine(requests, other.requests), combine(failures, other.failures))
        result.configuredFailures = combine(configuredFailures, other.configuredFailures)
        result.clientErrors = combine(clientErrors, other.clientErrors)
        result.responses = combine(responses, other.responses)
        result.redirects = combine(redirects, other.redirects)
        result.localResponses = combine(localResponses, other.localResponses)
        result.responsesToBannedClients = combine(responsesToBannedClients, other.responsesToBannedClients)
        for name in Set(errorCountsByReason.keys).union(other.errorCountsByReason.keys) {
            let count = combine(errorCountsByReason[name] ?? 0, other.errorCountsByReason[name] ?? 0)
            if count > 0 { result.errorCountsByReason[name] = count }
        }
        result.durationBucketCounts = zip(durationBucketCounts, other.durationBucketCounts).map(combine)
        result.hitBucketCounts = zip(hitBucketCounts, other.hitBucketCounts).map(combine)
        result.headBucketCounts = zip(headBucketCounts, other.headBucketCounts).map(combine)
        result.hitHeadBucketCounts = zip(hitHeadBucketCounts, other.hitHeadBucketCounts).map(combine)
        return result
    }

    private struct Reason: BinaryPackable {
        var name = ""
        var count = 0

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packString(&name)
            packer.packInteger(&count)
        }
    }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&requests)
        packer.packInteger(&failures)
        packer.packInteger(&clientErrors)
        for index in durationBucketCounts.indices { packer.packInteger(&durationBucketCounts[index]) }
        var list = errorCountsByReason.map { Reason(name: $0.key, count: $0.value) }
        packer.packList(&list)
        errorCountsByReason = Dictionary(list.map { ($0.name, $0.count) }, uniquingKeysWith: &+)
    }
}

/// The health indicators of a node that canary analysis compares.
package struct CanaryHealthMetrics: BinaryPackable, Sendable, Equatable {
    package var outcomes = RequestOutcomeCounts()
    package var backendsDown = 0
    /// The part of ``backendsDown`` that is neither a standby nor in a pool without traffic.
    package var neededBackendsDown: Int = 0
    /// Whether the node is ready or deliberately draining.
    package var isHealthy = true
    package var listeners: [ListenerUsage] = []
    /// Tells members that the outcomes distinguish cache hits; they may otherwise compare hits as well.
    package var countsHits: Bool = false
    /// Tells members that ``neededBackendsDown`` and the times to the response head are set; they may otherwise ignore both.
    package var hasRefinedCounts: Bool = false

    package init() {}

    package mutating func pack(_ packer: inout BinaryPacker) {
        outcomes.pack(&packer)
        packer.packInteger(&backendsDown)
        packer.packBool(&isHealthy)
        // Members read these fields by position, so the remaining counters of `outcomes` cannot move into its `pack`.
        packer.packInteger(&outcomes.responses)
        packer.packInteger(&outcomes.redirects)
        packer.packInteger(&outcomes.localResponses)
        packer.packInteger(&outcomes.responsesToBannedClients)
        packer.packList(&listeners)
        packer.packInteger(&outcomes.configuredFailures)
        packer.packBool(&countsHits)
        for index in outcomes.hitBucketCounts.indices { packer.packInteger(&outcomes.hitBucketCounts[index]) }
        packer.packBool(&hasRefinedCounts)
        packer.packInteger(&neededBackendsDown)
        for index in outcomes.headBucketCounts.indices {
            packer.packInteger(&outcomes.headBucketCounts[index])
            packer.packInteger(&outcomes.hitHeadBucketCounts[index])
        }
    }
}

/// The rollout status that a node reports to other members.
package struct RolloutNodeStatus: BinaryPackable, Sendable, Equatable {
    package var host = ""
    package var zone = ""
    /// A random per-process value that reveals restarts.
    package var processNonce: UInt64 = 0
    /// Whether the host's configuration has a `rollout` section.
    package var hasRolloutsEnabled = false
    package var isReady = false
    package var hasListeners = false
    /// The rolled-out revision that the node serves, or nil if it uses only its local configuration file.
    package var servedRevision: ConfigurationRevision?
    /// The ID of the last rollout whose configuration this node has checked, whether or not it found errors.
    package var lastCheckedRolloutID: UInt64 = 0
    package var errors: [String] = []
    /// The node's current health and its request outcomes since startup.
    package var currentMetrics = CanaryHealthMetrics()
    /// The node's health and request outcomes in the minutes before the rollout.
    package var baselineMetrics = CanaryHealthMetrics()
    /// The rollout leader's description of the rollout's progress, for display.
    package var progressDescription: String?
    /// Whether the node's rollout history has changes that are not saved to disk.
    package var hasUnsavedHistory = false
    /// The reason the last attempt to save the rollout history to disk failed.
    package var storageError: String?

    package init() {}

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packString(&host)
        packer.packString(&zone)
        packer.packInteger(&processNonce)
        packer.packBool(&hasRolloutsEnabled)
        packer.packBool(&isReady)
        packer.packBool(&hasListeners)
        packer.packOptional(&servedRevision)
        packer.packInteger(&lastCheckedRolloutID)
        packer.packStrings(&errors)
        var conditions = [currentMetrics, baselineMetrics]
        packer.packList(&conditions)
        if conditions.count >= 2 { (currentMetrics, baselineMetrics) = (conditions[0], conditions[1]) }
        packer.packString(&progressDescription)
        packer.packBool(&hasUnsavedHistory)
        packer.packString(&storageError)
    }
}

extension RolloutNodeStatus {
    var isDraining: Bool { !isReady && currentMetrics.isHealthy }

    /// Whether the node has validated a rollout, with or without errors, or does not take part in rollouts.
    func hasFinishedValidation(ofRollout id: UInt64) -> Bool { lastCheckedRolloutID == id || !hasRolloutsEnabled }
}
