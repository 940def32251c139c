package import Statistics

/// What became of a node's requests: counts since its start, or within some time.
package struct Outcomes: Packable, Sendable, Equatable {
    package var requests = 0
    /// Those that failed by the node's or a backend's fault.
    package var failures = 0
    /// Those with a status 4xx, and handshakes that failed.
    package var refusals = 0
    /// Both by status and by reason, for people.
    package var reasons: [String: Int] = [:]
    /// Requests by ``Tally/bounds``, and one number more for all above.
    package var durations = [Int](repeating: 0, count: Tally.bounds.count + 1)

    package init() {}

    package static func + (one: Self, other: Self) -> Self { one.combined(with: other, by: &+) }

    /// What was added since an earlier count; counts of a pool that has gone are lost, and count as nothing.
    package static func - (one: Self, other: Self) -> Self { one.combined(with: other) { max(0, $0 - $1) } }

    private func combined(with other: Self, by combine: (Int, Int) -> Int) -> Self {
        var result = Self()
        (result.requests, result.failures) = (combine(requests, other.requests), combine(failures, other.failures))
        result.refusals = combine(refusals, other.refusals)
        for name in Set(reasons.keys).union(other.reasons.keys) {
            let count = combine(reasons[name] ?? 0, other.reasons[name] ?? 0)
            if count > 0 { result.reasons[name] = count }
        }
        result.durations = zip(durations, other.durations).map(combine)
        return result
    }

    private struct Reason: Packable {
        var name = ""
        var count = 0

        mutating func pack(_ packer: inout Packer) {
            packer.text(&name)
            packer.number(&count)
        }
    }

    package mutating func pack(_ packer: inout Packer) {
        packer.number(&requests)
        packer.number(&failures)
        packer.number(&refusals)
        for index in durations.indices { packer.number(&durations[index]) }
        var list = reasons.map { Reason(name: $0.key, count: $0.value) }
        packer.list(&list)
        reasons = Dictionary(list.map { ($0.name, $0.count) }, uniquingKeysWith: &+)
    }
}

/// How a node is doing.
package struct NodeCondition: Packable, Sendable, Equatable {
    package var outcomes = Outcomes()
    package var backendsDown = 0
    /// False for a node that is not ready, unless it drains.
    package var isWell = true

    package init() {}

    package mutating func pack(_ packer: inout Packer) {
        outcomes.pack(&packer)
        packer.number(&backendsDown)
        packer.flag(&isWell)
    }
}

/// What a node tells others of its part in rollouts.
package struct Standing: Packable, Sendable, Equatable {
    package var host = ""
    package var zone = ""
    /// Differs for each process.
    package var life: UInt64 = 0
    /// Whether its host has the section `rollout`.
    package var takesPart = false
    package var isReady = false
    /// Whether it has a listener.
    package var listens = false
    /// Nil for its own file alone.
    package var serves: Edition?
    /// The ID of the last rollout that it has checked, and what is wrong with that, or with what it has to serve.
    package var checked: UInt64 = 0
    package var errors: [String] = []
    /// With counts since its start.
    package var now = NodeCondition()
    /// With counts of the minutes before the rollout.
    package var before = NodeCondition()
    /// What it waits for as the rollout's leader, for people.
    package var progress: String?

    package init() {}

    package mutating func pack(_ packer: inout Packer) {
        packer.text(&host)
        packer.text(&zone)
        packer.number(&life)
        packer.flag(&takesPart)
        packer.flag(&isReady)
        packer.flag(&listens)
        packer.optional(&serves)
        packer.number(&checked)
        packer.texts(&errors)
        var conditions = [now, before]
        packer.list(&conditions)
        if conditions.count >= 2 { (now, before) = (conditions[0], conditions[1]) }
        packer.text(&progress)
    }
}
