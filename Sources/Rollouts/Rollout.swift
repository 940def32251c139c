package import Statistics

/// A version of the shared configuration, numbered after the rollout that introduced it.
package struct Revision: Packable, Sendable, Hashable {
    package var number = 0
    /// The hash of the packed bundle.
    package var hash = ""

    package init() {}

    package init(number: Int, hash: String) { (self.number, self.hash) = (number, hash) }

    package mutating func pack(_ packer: inout Packer) {
        packer.number(&number)
        packer.string(&hash)
    }
}

/// One attempt to deploy a revision to all hosts, and its progress.
package struct Rollout: Packable, Sendable, Equatable {
    package enum State: String, Sendable {
        case running
        /// All hosts serve the revision.
        case done
        /// The rollout was inconclusive and hosts rolled back.
        ///
        /// When a network partition heals, a copy of the rollout that progressed further overrides this state.
        case abandoned
        /// A node found an error or a regression, or an operator aborted the rollout.
        ///
        /// No host keeps the revision.
        case rejected
    }

    /// A batch of hosts that are updated together.
    package struct Step: Packable, Sendable, Equatable {
        package var hosts: [String] = []
        /// The start time in Unix milliseconds, for display only.
        ///
        /// 0 if the step has not started.
        package var startedAt: UInt64 = 0

        package init() {}

        init(_ hosts: [String]) { self.hosts = hosts }

        package mutating func pack(_ packer: inout Packer) {
            packer.strings(&hosts)
            packer.number(&startedAt)
        }
    }

    /// The operator's settings for a rollout.
    package struct Options: Sendable, Equatable {
        /// The minimum time to observe the canary host, in milliseconds.
        package var observationTime: UInt64 = 60_000
        /// The number of requests that the canary must receive.
        package var minRequests = 500
        package var author = ""
        package var note = ""

        package init() {}
    }

    /// Distinguishes concurrent rollouts that have the same number.
    package var id: UInt64 = 0
    package var revision = Revision()
    /// The revision served before, or nil if hosts served only their local files.
    package var baseRevision: Revision?
    package var options = Options()
    /// The node to which the bundle was uploaded.
    package var origin = ""
    package var steps: [Step] = []
    /// The number of steps started, which is 0 during validation.
    package var startedStepCount = 0
    package var state = State.running
    /// The reasons the rollout failed.
    package var reasons: [String] = []
    /// The rollout's start and end times in Unix milliseconds, for display only.
    package var times: (began: UInt64, ended: UInt64) = (0, 0)

    package init() {}

    package static func == (one: Self, other: Self) -> Bool { Packer.bytes(one) == Packer.bytes(other) }

    package var hosts: [String] { steps.flatMap(\.hosts) }

    /// The revision that a host should serve at this stage of the rollout.
    package func revision(for host: String) -> Revision? {
        state == .done || state == .running && steps.prefix(startedStepCount).contains { $0.hosts.contains(host) }
            ? revision : baseRevision
    }

    /// The sort key that resolves conflicts between concurrent rollouts.
    ///
    /// The higher value wins.
    var precedence: (Int, Int, UInt64) { (revision.number, hosts.count, id) }

    /// Orders two copies of the same rollout by progress, without relying on clocks.
    func hasProgressedFurther(than other: Self) -> Bool {
        func progress(_ one: Self) -> (Int, Int) {
            switch one.state {
            case .running: (0, 2 * one.startedStepCount)
            case .abandoned: (0, 2 * one.startedStepCount + 1)
            case .done: (1, 0)
            case .rejected: (2, one.startedStepCount)
            }
        }
        guard progress(self) == progress(other) else { return progress(self) > progress(other) }
        return Packer.bytes(other).lexicographicallyPrecedes(Packer.bytes(self))
    }

    package mutating func pack(_ packer: inout Packer) {
        packer.number(&id)
        packer.number(&revision.number)
        packer.string(&revision.hash)
        packer.optional(&baseRevision)
        packer.number(&options.observationTime)
        packer.number(&options.minRequests)
        packer.string(&options.author)
        packer.string(&options.note)
        packer.string(&origin)
        packer.list(&steps)
        packer.number(&startedStepCount)
        packer.name(&state, unknown: .abandoned)
        packer.strings(&reasons)
        packer.number(&times.began)
        packer.number(&times.ended)
    }
}

/// A cluster's recent rollouts.
///
/// Histories converge regardless of the order in which nodes merge them.
package struct RolloutHistory: Packable, Sendable, Equatable {
    package static let maxRolloutCount = 10

    /// The rollouts by descending precedence, so the current one is first.
    package private(set) var rollouts: [Rollout] = []

    package init() {}

    package var current: Rollout? { rollouts.first }

    /// The configuration revision served by all hosts that a running rollout has not updated yet.
    package var stableRevision: Revision? { current.flatMap { $0.state == .done ? $0.revision : $0.baseRevision } }

    /// The revision before the stable one, if known.
    package var previousRevision: Revision? { rollouts.first { $0.revision == stableRevision }?.baseRevision }

    /// The hashes of the configuration bundles that the history references, which nodes must retain.
    package var bundleHashes: Set<String> {
        Set(rollouts.flatMap { [$0.revision, $0.baseRevision] }.compactMap { $0?.hash })
    }

    /// Looks up a revision by number.
    ///
    /// If concurrent rollouts share the number, the one with higher precedence is used.
    package func revision(_ number: Int) -> Revision? {
        (rollouts.map(\.revision) + rollouts.compactMap(\.baseRevision)).first { $0.number == number }
    }

    package mutating func merge(_ others: [Rollout]) {
        for other in others {
            guard let index = rollouts.firstIndex(where: { $0.id == other.id }) else {
                rollouts.append(other)
                continue
            }
            if other.hasProgressedFurther(than: rollouts[index]) { rollouts[index] = other }
        }
        rollouts.sort { $0.precedence > $1.precedence }
        // Keep the rollout of the served revision, however many have failed since.
        let served = stableRevision
        rollouts = rollouts.enumerated().filter { $0.offset < Self.maxRolloutCount || $0.element.revision == served }
            .map(
                \.element
            )
    }

    package mutating func pack(_ packer: inout Packer) { packer.list(&rollouts) }
}
