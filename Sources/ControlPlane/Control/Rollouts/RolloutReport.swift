package import Rollouts

/// A rollout as reported by the admin API, with times in Unix seconds.
package struct RolloutReport: Sendable, Equatable, Codable {
    package struct Step: Sendable, Equatable, Codable {
        package var hosts: [String]
        /// When the rollout step started, in Unix seconds, or nil if it has not.
        package var startedAt: Double?

        private enum CodingKeys: String, CodingKey { case hosts, startedAt = "began" }
    }

    package var id: String
    package var revisionNumber: Int
    package var bundleHash: String
    /// The number of the configuration revision that hosts served before this rollout.
    package var baseRevision: Int?
    /// The rollout's state: `running`, `done`, `abandoned` or `rejected`.
    package var state: String
    package var steps: [Step]
    package var startedAt: Double
    package var endedAt: Double?
    /// The operator who started the rollout.
    ///
    /// Callers without rollout access do not see it, nor `note` and `reasons`, which may quote the configuration.
    package var author: String?
    package var note: String?
    package var reasons: [String]?

    private enum CodingKeys: String, CodingKey {
        case id, revisionNumber = "number", bundleHash = "hash", baseRevision = "base", state, steps, startedAt =
            "began", endedAt = "ended", author =
            "by", note, reasons
    }

    package init(_ rollout: Rollout) {
        func unixSeconds(_ time: UInt64) -> Double? { time == 0 ? nil : Double(time) / 1_000 }
        (id, revisionNumber, bundleHash, baseRevision) = (
            String(rollout.id, radix: 16), rollout.revision.number, rollout.revision.bundleHash,
            rollout.baseRevision?.number
        )
        (state, steps) = (
            rollout.state.rawValue, rollout.steps.map { Step(hosts: $0.hosts, startedAt: unixSeconds($0.startedAt)) }
        )
        (startedAt, endedAt) = (unixSeconds(rollout.times.began) ?? 0, unixSeconds(rollout.times.ended))
        (author, note, reasons) = (rollout.options.author, rollout.options.note, rollout.failureReasons)
    }
}

/// The body of `/v1/rollouts`.
package struct RolloutsDocument: Sendable, Equatable, Codable {
    /// The rollout state of a member that has not left the cluster.
    package struct Member: Sendable, Equatable, Codable {
        package enum Participation: String, Sendable, Codable {
            case participating = "takes"
            /// The host's configuration has no `rollout` section.
            case notConfigured = "own"
            /// The member cannot take part in rollouts: it has only just joined, or the cluster has no encryption key.
            case unsupported = "earlier"
            case unresponsive = "silent"
        }

        package var name: String
        package var host: String
        package var participation: Participation
        /// The number of the configuration revision that the member serves.
        package var servedRevision: Int?
        package var errors: [String]?
        /// True if the member has not yet saved the latest rollout history to disk, and otherwise nil.
        package var hasUnsavedHistory: Bool?
        package var storageError: String?
        /// True if the member has been dead for so long that no command fails without it, and otherwise nil.
        package var isPresumedGone: Bool?
        /// Whether the member is ready; nil unless it takes part in rollouts.
        package var isReady: Bool?

        private enum CodingKeys: String, CodingKey {
            case name, host, participation = "part", servedRevision = "serves", errors, hasUnsavedHistory = "unsaved",
                storageError =
                "storage_error"
            case isPresumedGone = "presumed_gone", isReady = "ready"
        }

        package init(
            name: String,
            host: String,
            participation: Participation,
            servedRevision: Int? = nil,
            errors: [String]? = nil,
            hasUnsavedHistory: Bool? = nil,
            storageError: String? = nil,
            isReady: Bool? = nil
        ) {
            self.isReady = isReady
            (self.hasUnsavedHistory, self.storageError) = (hasUnsavedHistory, storageError)
            (self.name, self.host, self.participation, self.servedRevision, self.errors) = (
                name, host, participation, servedRevision, errors
            )
        }
    }

    /// The rollouts, starting with the current one.
    package var rollouts: [RolloutReport]
    /// The configuration revision served by all hosts that a running rollout has not updated yet.
    package var stableRevision: Int?
    package var members: [Member]
    /// A description of what the running rollout is waiting for.
    package var progressDescription: String?
    /// The ID of the rollout that a command started or aborted.
    ///
    /// Set only in command responses.
    package var affectedRolloutID: String?
    /// True if a rollback command changed nothing because the rollback had already happened.
    ///
    /// ``affectedRolloutID`` then identifies the rollout in effect.
    package var wasAlreadyRolledBack: Bool?

    private enum CodingKeys: String, CodingKey {
        case rollouts, stableRevision = "settled", members, progressDescription = "progress", affectedRolloutID = "id",
            wasAlreadyRolledBack = "unchanged"
    }

    package init(_ history: RolloutHistory, members: [Member], progressDescription: String?) {
        (rollouts, stableRevision, self.members, self.progressDescription) = (
            history.rollouts.map(RolloutReport.init), history.stableRevision?.number, members, progressDescription
        )
    }

    /// A copy without authors, notes and errors, safe for any dashboard viewer.
    package var redacted: Self {
        var plain = self
        for index in rollouts.indices {
            (plain.rollouts[index].author, plain.rollouts[index].note, plain.rollouts[index].reasons) = (nil, nil, nil)
        }
        for index in members.indices { (plain.members[index].errors, plain.members[index].storageError) = (nil, nil) }
        return plain
    }
}

/// The configuration that an operator wants to roll out.
package enum RolloutTargetConfiguration: Sendable, Equatable {
    /// An uploaded configuration bundle, identified by its hash, for all hosts but the omitted ones.
    case bundle(String, Rollout.Flags, omittedHosts: Set<String>)
    /// Rolls back to the configuration revision with this number.
    ///
    /// Nil selects the previous revision, or aborts a running rollout.
    case rollback(Int?)
}

/// The reason a rollout command was rejected.
package struct RolloutCommandError: Error {
    package var message: String

    package init(_ message: String) { self.message = message }
}

/// Lists and starts rollouts for the admin API.
package protocol RolloutCommandHandler: Sendable {
    func report() async -> RolloutsDocument
    /// Receives the next chunk of a configuration bundle upload.
    func receiveBundleChunk(_ chunk: [UInt8], at offset: Int, bundleHash hash: String) throws(RolloutCommandError)
    /// Starts or aborts a rollout and returns its ID, or nil if a rollback had nothing to change.
    func startOrAbortRollout(_ content: RolloutTargetConfiguration, _ options: Rollout.Options)
        async throws(RolloutCommandError)
        -> UInt64?
    /// Returns the serialized configuration bundle of a revision, or of the revision in use if `number` is nil.
    func packedBundle(revision number: Int?) async throws(RolloutCommandError) -> [UInt8]
}
