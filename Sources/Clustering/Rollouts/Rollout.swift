package import Base

/// A version of the configuration that rollouts distribute, with the number of the rollout that introduced it.
package struct ConfigurationRevision: BinaryPackable, Sendable, Hashable {
    package var number = 0
    /// The content hash of the serialized configuration bundle.
    package var bundleHash = ""

    package init() {}

    package init(number: Int, bundleHash: String) { (self.number, self.bundleHash) = (number, bundleHash) }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&number)
        packer.packString(&bundleHash)
    }
}

/// One attempt to deploy a configuration revision to all hosts, and its progress.
package struct Rollout: BinaryPackable, Sendable, Equatable {
    package enum State: String, Sendable {
        case running
        /// The rollout succeeded, and its configuration revision is committed.
        case done
        /// The rollout could not be completed, for example because hosts stopped responding, and was rolled back.
        ///
        /// If hosts across a network partition completed it, their result replaces this state when the partition heals.
        case abandoned
        /// A node found an error or a regression, or an operator aborted the rollout.
        ///
        /// No host keeps the revision.
        case rejected
    }

    /// A batch of hosts that are updated together.
    package struct Step: BinaryPackable, Sendable, Equatable {
        package var hosts: [String] = []
        /// When the rollout step started, in Unix milliseconds, or 0 if it has not.
        ///
        /// For display only.
        package var startedAt: UInt64 = 0

        package init() {}

        init(_ hosts: [String]) { self.hosts = hosts }

        package mutating func pack(_ packer: inout BinaryPacker) {
            packer.packStrings(&hosts)
            packer.packInteger(&startedAt)
        }
    }

    /// The operator's settings for a rollout.
    package struct Options: Sendable, Equatable {
        /// The minimum time to observe the canary host, in milliseconds.
        package var observationMilliseconds: UInt64 = 60_000
        /// The number of requests that the canary must receive.
        package var minCanaryRequests = 500
        package var author = ""
        package var note = ""

        package init() {}
    }

    /// A rollout's option flags, which are stored in bits of its ID.
    package struct Flags: OptionSet, Sendable {
        package let rawValue: UInt64

        package init(rawValue: UInt64) { self.rawValue = rawValue }

        package static let rollback = Self(rawValue: 1 << 31)
        /// Makes canary analysis tolerate changed response statuses, more rejected requests and lower traffic.
        package static let allowsResponseChange = Self(rawValue: 1 << 30)
    }

    /// The prefix of the reason that is recorded when an operator aborts a rollout.
    package static let abortReasonPrefix = "taken back by "
    /// The prefix of the note that is recorded for a rollback.
    static let rollbackNotePrefix = "back to "

    /// The rollout's ID, made of its ``generation`` in the high 32 bits, two option flags and 30 random bits.
    ///
    /// The IDs of placeholders, and of some stored rollouts, are entirely random.
    package var id: UInt64 = 0
    package var revision = ConfigurationRevision()
    /// The configuration revision served before this rollout, or nil if hosts used only their local configuration
    /// files.
    package var baseRevision: ConfigurationRevision?
    package var options = Options()
    /// The node to which the rollout's configuration bundle was uploaded.
    package var originNode = ""
    package var steps: [Step] = []
    /// The number of rollout steps (batches of hosts) that have started; 0 during validation.
    package var startedStepCount = 0
    package var state = State.running
    /// The reasons the rollout failed.
    package var failureReasons: [String] = []
    /// The rollout's start and end times in Unix milliseconds, for display only.
    package var times: (began: UInt64, ended: UInt64) = (0, 0)

    package init() {}

    package static func == (one: Self, other: Self) -> Bool {
        (one.id, one.state, one.startedStepCount, one.revision, one.baseRevision)
            == (other.id, other.state, other.startedStepCount, other.revision, other.baseRevision)
            && (one.options, one.originNode, one.steps, one.failureReasons) == (
                other.options, other.originNode, other.steps, other.failureReasons
            )
            && one.times == other.times
    }

    static func makeID(generation: Int, flags: Flags, random: UInt64) -> UInt64 {
        UInt64(generation) << 32 | flags.rawValue | random & (1 << 30 - 1)
    }

    private var idEncodesGeneration: Bool { id >> 32 > 0 && id >> 32 <= revision.number }

    /// The rollout's position in the sequence of successful rollouts; unlike the revision number, it does not count failed ones.
    ///
    /// A rollout with a random ID uses its revision number, which exceeds the generations of all its predecessors.
    var generation: Int { idEncodesGeneration ? Int(id >> 32) : revision.number }

    var flags: Flags {
        if idEncodesGeneration { return Flags(rawValue: id).intersection([.rollback, .allowsResponseChange]) }
        return options.observationMilliseconds == 0 && options.note.hasPrefix(Self.rollbackNotePrefix) ? .rollback : []
    }

    /// Whether an operator aborted the rollout, or it failed after a host had been updated.
    var wasRolledBack: Bool {
        state != .running && state != .done
            && (startedStepCount > 0 || failureReasons.first?.hasPrefix(Self.abortReasonPrefix) == true)
    }

    /// The hosts that the rollout has updated or started to update.
    var updatedHosts: [String] { steps.prefix(startedStepCount).flatMap(\.hosts) }

    private var hostCount: Int { steps.reduce(0) { $0 + $1.hosts.count } }

    package var hosts: [String] { steps.flatMap(\.hosts) }

    /// The priority of this rollout among competing ones, of which only the highest may run.
    var priorityAmongCompetingRollouts: (Int, Int, UInt64) { (revision.number, hostCount, id) }

    /// The key that orders committed rollouts; hosts serve the one with the highest key.
    var priorityAmongCommittedRollouts: (Int, Int, UInt64) { (generation, hostCount, id) }

    /// Swaps a canary that is no longer ready, such as one that is leaving, with the first host that is.
    mutating func chooseCanary(among readyHosts: Set<String>) {
        guard let canary = steps.first?.hosts.first, let host = hosts.first(where: readyHosts.contains) else { return }
        for index in steps.indices {
            steps[index].hosts = steps[index].hosts.map { $0 == canary ? host : $0 == host ? canary : $0 }.sorted()
        }
    }

    /// Merges two nodes' records of the same rollout, preferring the one that has progressed further.
    func merged(with other: Self) -> Self {
        func progress(_ copy: Self) -> (Int, Int) {
            switch copy.state {
            case .running: (0, copy.startedStepCount)
            case .abandoned: (1, 0)
            case .done: (2, 0)
            case .rejected: (3, 0)
            }
        }
        guard self != other else { return self }
        var (first, second) = (self, other)
        first.startedStepCount = max(startedStepCount, other.startedStepCount)
        second.startedStepCount = first.startedStepCount
        guard progress(self) == progress(other) else { return progress(self) > progress(other) ? first : second }
        return BinaryPacker.encode(second).lexicographicallyPrecedes(BinaryPacker.encode(first)) ? first : second
    }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&id)
        packer.packInteger(&revision.number)
        packer.packString(&revision.bundleHash)
        packer.packOptional(&baseRevision)
        packer.packInteger(&options.observationMilliseconds)
        packer.packInteger(&options.minCanaryRequests)
        packer.packString(&options.author)
        packer.packString(&options.note)
        packer.packString(&originNode)
        packer.packList(&steps)
        packer.packInteger(&startedStepCount)
        packer.packEnum(&state, fallback: .abandoned)
        packer.packStrings(&failureReasons)
        packer.packInteger(&times.began)
        packer.packInteger(&times.ended)
    }
}
