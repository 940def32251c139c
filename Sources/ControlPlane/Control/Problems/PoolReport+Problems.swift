import Base
import Statistics

extension PoolReport {
    private typealias Part = ClusterProblem.Part

    /// The maximum number of backends that a summary of a pool names.
    static let maxListedBackends: Int = 3

    var hasOnlyUnusableBackends: Bool { !backends.isEmpty && !backends.contains { $0.state == .up && $0.weight > 0 } }

    /// Whether it is an outage if the pool has no usable backend.
    ///
    /// A share of 0 and a Service that is scaled to zero are intended, until a client is rejected.
    var isNeeded: Bool {
        // The samples of a dynamic pool also omit its backends until it is used.
        let mayBeEmpty: Bool = configurationSource != nil && !lacksHealthyContainers
        return failureWindow.hasRejectedClients || !isUnrouted && !(backends.isEmpty && mayBeEmpty)
    }

    /// The backend with the highest failure rate, among those that are not down.
    var worstBackend: BackendReport? {
        backends.lazy.filter { $0.state != .down && $0.traffic.failuresPerSecond > 0 }
            .max { $0.traffic.failuresPerSecond < $1.traffic.failuresPerSecond }
    }

    private var pool: Part { Part(name, subject: "pools", name) }

    /// Describes the pool's failures in one problem, since they usually have one cause.
    func healthProblem(isNoNodeReady: Bool) -> ClusterProblem? {
        let down: [BackendReport] = backends.filter { $0.isUnexpectedlyDown || $0.downElsewhere != nil }
        if backends.isEmpty, isNeeded {
            return ClusterProblem(.error, .poolDown, [pool, " has no backends"] + shrinkageClause)
        }
        if hasOnlyUnusableBackends, isNeeded {
            let condition: String = backends.contains { $0.state == .up } ? "is up and has a weight" : "is up"
            let text: Part = " has no backend that \(condition)\(isNoNodeReady ? ", and no node is ready" : "")"
            return ClusterProblem(.error, .poolDown, [pool, text] + list(backends) + shrinkageClause)
        }
        var failing: [BackendReport] = backends.filter { $0.state == .up && ($0.failing != nil || $0.hasLostWeight) }
        let failures: [Part] = failureRateClause(namesBackend: failing.isEmpty)
        if failures.isEmpty, failing.isEmpty, isEnough(failureWindow.failedAttempts) {
            failing = backends.filter { $0.state == .up && $0.failsOften }
        }
        let clauses: [[Part]] = [failures, clause(failing, are: "failing"), clause(down, are: "down")].filter {
            !$0.isEmpty
        }
        guard !clauses.isEmpty else { return nil }
        let isError: Bool = !failures.isEmpty || isNeeded && !backends.contains { $0.state == .up && $0.failing == nil }
        let separator: [Part] = ["; "]
        let kind: ProblemKind =
            !failures.isEmpty ? .requestsFailing : failing.isEmpty ? .backendDown : .backendFailing
        let parts: [Part] = Array(clauses.joined(separator: separator))
        guard isError else { return ClusterProblem(.warning, kind, parts) }
        return ClusterProblem(.error, kind, parts + missingCapacityClause)
    }

    var missingCapacityClause: [ClusterProblem.Part] { drainClause + shrinkageClause }

    /// Counts the backends that get no requests because of a drain or a weight of 0.
    private var drainClause: [Part] {
        let listed: [BackendReport] = backends.filter { !$0.isRemoved }
        let drained: Int = listed.count { $0.state == .draining }
        let unweighted: Int = listed.count { $0.state == .up && $0.weight == 0 }
        var parts: [Part] = []
        if drained > 0 {
            parts.append("; \(drained) of \(listed.count) backends \(drained == 1 ? "is" : "are") drained")
        }
        if unweighted > 0 {
            parts.append("; \(unweighted) of \(listed.count) backends \(unweighted == 1 ? "has" : "have") weight 0")
        }
        return parts
    }

    private var shrinkageClause: [Part] {
        guard let change = listShrinkage else { return [] }
        let elapsed: String = ReportFormatter.formatDuration(seconds: Double(change.elapsedSeconds))
        return ["; its list shrank from \(change.previousCount) to \(change.count), \(elapsed) ago"]
    }

    /// Names the members that may not be using the backend of a `single_active` pool.
    var activeBackendProblem: ClusterProblem? {
        let members: [String] = (active?.disagreements ?? [:]).map { "\($0) (\($1.replacing("_", with: " ")))" }
        guard !members.isEmpty else { return nil }
        let names: Part = Part(members.sorted().joined(separator: ", "), subject: "nodes")
        let effect: [Part] =
            active?.disagreements.values.contains("no_quorum") == true
            ? ["; members without a quorum reject all clients"] : []
        return ClusterProblem(
            .error,
            .activeBackend,
            [names, " may not be using the active backend of ", pool] + effect
        )
    }

    /// Warns that a `single_active` pool needs every host that still votes.
    var spareHostProblem: ClusterProblem? {
        if active?.quorum == ActiveBackendReport.Quorum.tooFewWitnesses.rawValue {
            let text: Part = " stops all writes if one of its two hosts fails, since most of its servers do not respond"
            let remedy: Part = "; add a third host, or set single_active.quorum (off allows two writers in a partition)"
            return ClusterProblem(.warning, .noSpareHost, [pool, text, remedy])
        }
        guard active?.quorum == ActiveBackendReport.Quorum.noSpareHost.rawValue else { return nil }
        let text: Part = " has no spare host: restarting or losing a voter closes all sessions"
        return ClusterProblem(.warning, .noSpareHost, ["the quorum of ", pool, text])
    }

    /// Whether a count of the failure window can be a problem.
    private func isEnough(_ failures: Int) -> Bool { failures >= PoolFailureWindow.minFailures }

    /// The percentage of requests that fail, or nil if that is no problem.
    private var excessiveFailurePercent: Int? {
        let rate: Double = traffic.failuresPerSecond
        let isFailing: Bool = rate >= 0.1 && rate > traffic.requestsPerSecond * PoolFailureWindow.maxFailureShare
        let wasFailing: Bool = traffic.requests == 0 && failureWindow.endsWithFailure
        guard isFailing || wasFailing, isEnough(failureWindow.failures) else { return nil }
        // Below one failure a second, the current rates rest on too few requests.
        guard rate < 1 else { return traffic.failurePercent }
        let requests: Int = max(failureWindow.requests, failureWindow.failures)
        return Int((100 * Double(failureWindow.failures) / Double(requests)).rounded())
    }

    private func failureRateClause(namesBackend: Bool) -> [Part] {
        guard let percent = excessiveFailurePercent else { return [] }
        var parts: [Part] = ["\(percent)% of the requests to ", pool, " fail"]
        if namesBackend, let worstBackend { parts += [", most of them at ", part(for: worstBackend)] }
        if backends.isEmpty { parts.append(", because it has no backends") }
        return parts
    }

    private func clause(_ affected: [BackendReport], are state: String) -> [Part] {
        guard let first = affected.first else { return [] }
        if affected.count == 1 { return [part(for: first), " of ", pool, " is \(state): \(reason(of: first))"] }
        return ["\(affected.count) of \(backends.count) backends of ", pool, " are \(state)"] + list(affected)
    }

    private func list(_ affected: [BackendReport]) -> [Part] {
        var parts: [Part] = []
        for backend in affected.prefix(Self.maxListedBackends) {
            parts += [parts.isEmpty ? ": " : ", ", part(for: backend), " (\(reason(of: backend)))"]
        }
        if affected.count > Self.maxListedBackends {
            parts.append(" and \(affected.count - Self.maxListedBackends) more")
        }
        return parts
    }

    private func part(for backend: BackendReport) -> Part { Part(backend.name, subject: "pools", name, backend.name) }

    private func reason(of backend: BackendReport) -> String {
        guard backend.state == .up else { return backend.stateReason ?? backend.state.rawValue }
        if let reason = backend.failing ?? backend.downElsewhere { return reason }
        if backend.hasLostWeight { return "its weight is reduced to \(backend.weightPercent)%" }
        return backend.failsOften
            ? "\(backend.traffic.failurePercent)% of its requests fail" : "weight \(backend.weight)"
    }
}

extension BackendReport {
    /// Whether failures have cost the backend more weight than occasional errors would.
    fileprivate var hasLostWeight: Bool { weight > 0 && weightReason == "failures" && weightPercent <= 80 }

    /// Whether many of the backend's requests fail, which retries or a large pool can hide from the pool's failure rate.
    fileprivate var failsOften: Bool { traffic.failuresPerSecond >= 0.5 && traffic.failurePercent >= 20 }

    /// Why the backend is down on another member although it is up on this one.
    fileprivate var downElsewhere: String? {
        guard state == .up, let other = differingStates?.first(where: { $0.state == .down }) else { return nil }
        return "\(other.reason ?? "down") (at \(other.member))"
    }
}

extension TrafficStats {
    fileprivate var failurePercent: Int {
        failuresPerSecond > 0 ? Int((100 * failuresPerSecond / max(failuresPerSecond, requestsPerSecond)).rounded()) : 0
    }
}
