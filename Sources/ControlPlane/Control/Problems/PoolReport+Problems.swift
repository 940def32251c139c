import Base
import Statistics

extension PoolReport {
    private typealias Part = ClusterProblem.Part

    /// The share of failed requests above which a pool has a problem.
    private static let maxFailureShare: Double = 0.05
    /// The maximum number of backends that a summary of a pool names.
    static let maxListedBackends: Int = 3

    var hasOnlyUnusableBackends: Bool { !backends.isEmpty && !backends.contains { $0.state == .up && $0.weight > 0 } }

    /// The backend with the highest failure rate, among those that are not down.
    var worstBackend: BackendReport? {
        backends.lazy.filter { $0.state != .down && $0.traffic.failuresPerSecond > 0 }
            .max { $0.traffic.failuresPerSecond < $1.traffic.failuresPerSecond }
    }

    private var pool: Part { Part(name, subject: "pools", name) }

    /// Describes the pool's failures in one problem, since they usually have one cause.
    func healthProblem(isNoNodeReady: Bool) -> ClusterProblem? {
        let down: [BackendReport] = backends.filter { $0.state == .down }
        if hasOnlyUnusableBackends {
            let condition: String = backends.contains { $0.state == .up } ? "is up and has a weight" : "is up"
            let text: Part = " has no backend that \(condition)\(isNoNodeReady ? ", and no node is ready" : "")"
            return ClusterProblem(.error, [pool, text] + list(backends))
        }
        let failing: [BackendReport] = backends.filter { $0.state == .up && $0.failing != nil }
        let failures: [Part] = failureRateClause(namesBackend: failing.isEmpty)
        let clauses: [[Part]] = [failures, clause(failing, are: "failing"), clause(down, are: "down")].filter {
            !$0.isEmpty
        }
        guard !clauses.isEmpty else { return nil }
        let isError: Bool = !failures.isEmpty || !backends.contains { $0.state == .up && $0.failing == nil }
        let separator: [Part] = ["; "]
        return ClusterProblem(isError ? .error : .warning, Array(clauses.joined(separator: separator)))
    }

    /// Names the members that may not be using the backend of a `single_active` pool.
    var activeBackendProblem: ClusterProblem? {
        let members: [String] = (active?.disagreements ?? [:]).map { "\($0) (\($1.replacing("_", with: " ")))" }
        guard !members.isEmpty else { return nil }
        let names: Part = Part(members.sorted().joined(separator: ", "), subject: "nodes")
        return ClusterProblem(.error, [names, " may not be using the active backend of ", pool])
    }

    private func failureRateClause(namesBackend: Bool) -> [Part] {
        let failures: Double = traffic.failuresPerSecond
        guard failures >= 0.1, failures > traffic.requestsPerSecond * Self.maxFailureShare else { return [] }
        let percent: Int = Int((100 * failures / max(failures, traffic.requestsPerSecond)).rounded())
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
        guard backend.state == .up else { return backend.downReason ?? backend.state.rawValue }
        return backend.failing ?? "weight \(backend.weight)"
    }
}
