package import Base

/// A cluster's recent rollouts, whether running, failed or committed (successful).
///
/// Only committed rollouts determine the configuration that hosts serve between rollouts. Histories converge regardless
/// of the order in which nodes merge them.
package struct RolloutHistory: BinaryPackable, Sendable, Equatable {
    package static let maxRolloutCount = 10
    /// How many of the latest successfully deployed configurations stay in the history, however many failed rollouts follow.
    private static let retainedBundleCount = 4
    private static let maxLineageCount: Int = 16

    /// The rollouts, starting with the latest attempt.
    package private(set) var rollouts: [Rollout] = []

    /// The IDs that identify this history's cluster after its rollouts were pruned and its hosts replaced, sorted.
    ///
    /// The first commit adds an ID. Both sides of a partition may add one, and a stopped host may know either, so a
    /// merge keeps both. A history that was stored without a lineage has none until its next commit.
    package private(set) var lineage: [String] = []

    package init() {}

    /// The most recent rollout attempt, running or finished.
    package var latestAttempt: Rollout? { rollouts.first }

    /// The committed rollouts, starting with the one currently in effect.
    package var committedRollouts: [Rollout] {
        rollouts.filter { $0.state == .done }.sorted {
            $0.priorityAmongCommittedRollouts > $1.priorityAmongCommittedRollouts
        }
    }

    /// The committed rollout whose revision is currently in effect.
    package private(set) var committedRolloutInEffect: Rollout?

    /// The configuration revision served by all hosts that a running rollout has not updated yet.
    package var stableRevision: ConfigurationRevision? {
        committedRolloutInEffect?.revision ?? committedRevisions.first
    }

    /// The rollout in progress, unless a later attempt or another committed rollout has superseded it.
    package var runningRollout: Rollout? {
        latestAttempt.flatMap { $0.state == .running && $0.baseRevision == stableRevision ? $0 : nil }
    }

    /// The configuration revision that a host should serve.
    package func desiredRevision(forHost host: String) -> ConfigurationRevision? {
        runningRollout.flatMap { $0.updatedHosts.contains(host) ? $0.revision : nil } ?? stableRevision
    }

    /// Whether the last change was a rollback of any kind: a command, an abort or an automatic one.
    var endsWithRollback: Bool {
        committedRolloutInEffect?.flags.contains(.rollback) == true
            || rollouts.contains { $0.wasRolledBack && $0.baseRevision == stableRevision }
    }

    /// Whether a host that switches between these revisions undoes the first, because it failed or was rolled back.
    package func isRollback(from served: ConfigurationRevision?, to next: ConfigurationRevision?) -> Bool {
        served.map { !committedRevisions.contains($0) } == true
            || rollouts.contains { $0.revision == next && $0.flags.contains(.rollback) }
    }

    /// The default rollback target: the last successful revision that differs from the current one and was not rolled back.
    package var previousRevision: ConfigurationRevision? {
        guard var commit = committedRolloutInEffect else { return nil }
        var (earlier, excluded) = (committedRollouts, Set([commit.revision.bundleHash]))
        while let base = commit.baseRevision {
            earlier.removeAll { $0.generation >= commit.generation }
            var parent = earlier.first { $0.revision == base }
            if commit.flags.contains(.rollback) {
                // This rollout was itself a rollback. Exclude the configuration that it undid, and search backward from
                // the one that it restored.
                excluded.insert(base.bundleHash)
                parent = earlier.first { $0.revision.bundleHash == commit.revision.bundleHash }
            } else if !excluded.contains(base.bundleHash), !rollouts.contains(where: { $0.revision == base }) {
                return base
            }
            guard let next = parent ?? earlier.first else { return nil }
            if !excluded.contains(next.revision.bundleHash) { return next.revision }
            commit = next
        }
        return nil
    }

    /// The hashes of the configuration bundles that the history references, which nodes must retain.
    package var bundleHashes: Set<String> {
        Set(rollouts.flatMap { [$0.revision, $0.baseRevision] }.compactMap { $0?.bundleHash })
    }

    /// The configuration revisions whose rollouts are known to have succeeded.
    package var committedRevisions: [ConfigurationRevision] {
        let recorded = rollouts.map(\.revision)
        return committedRollouts.map(\.revision) + rollouts.compactMap(\.baseRevision).filter { !recorded.contains($0) }
    }

    /// Looks up a configuration revision by number.
    ///
    /// If concurrent rollouts used the same number, the successful one that takes precedence is returned.
    package func revision(numbered number: Int) -> ConfigurationRevision? {
        (committedRevisions + rollouts.map(\.revision)).first { $0.number == number }
    }

    /// Whether both rollout histories come from the same cluster.
    package func isFromSameCluster(as other: Self) -> Bool {
        if rollouts.contains(where: { own in other.rollouts.contains { $0.id == own.id } }) { return true }
        guard lineage.isEmpty || other.lineage.isEmpty else { return lineage.contains(where: other.lineage.contains) }
        return isContinuation(of: other) || other.isContinuation(of: self)
    }

    /// Whether this rollout history shares some hosts with `other` and begins after `other` ends.
    private func isContinuation(of other: Self) -> Bool {
        guard let oldest = committedRollouts.last, let last = other.committedRolloutInEffect, oldest.baseRevision != nil
        else {
            return false
        }
        return oldest.generation > last.generation && !Set(last.hosts).isDisjoint(with: rollouts.flatMap(\.hosts))
    }

    mutating func mergeLineage(_ ids: [String]) {
        lineage = Array(Set(lineage + ids).sorted().prefix(Self.maxLineageCount))
    }

    /// Derives a lineage ID from a rollout that is being committed, unless the history has one.
    mutating func beginLineage(with commit: Rollout) {
        guard lineage.isEmpty else { return }
        lineage = [String(HashMixer.combine(commit.id, commit.times.began), radix: 16)]
    }

    package mutating func merge(_ others: [Rollout]) {
        guard others != rollouts else { return }
        for other in others {
            if let index = rollouts.firstIndex(where: { $0.id == other.id }) {
                rollouts[index] = rollouts[index].merged(with: other)
            } else {
                rollouts.append(other)
            }
        }
        rollouts.sort { $0.priorityAmongCompetingRollouts > $1.priorityAmongCompetingRollouts }
        committedRolloutInEffect = committedRollouts.first
        if rollouts.count > Self.maxRolloutCount { removeOldRollouts() }
    }

    /// Removes old rollouts, except those that determine the current committed configuration revision and the one that
    /// a rollback would restore.
    private mutating func removeOldRollouts() {
        let commits = committedRollouts
        var hashes: Set<String> = []
        var retained = Array(rollouts.prefix(Self.maxRolloutCount) + commits.prefix(2))
        retained += commits.filter { hashes.insert($0.revision.bundleHash).inserted }.prefix(Self.retainedBundleCount)
        let oldest = retained.filter { $0.state == .done }.map(\.generation).min() ?? 0
        retained += commits.filter { $0.flags.contains(.rollback) && $0.generation > oldest }.prefix(
            Self.maxRolloutCount
        )
        // Keep the records of recent rollouts that were rolled back, to correct any unreachable host that still
        // considers one of them successful.
        retained += rollouts.filter { $0.wasRolledBack && $0.generation >= committedRolloutInEffect?.generation ?? 0 }
            .prefix(
                Self.maxRolloutCount
            )
        let ids = Set(retained.map(\.id))
        rollouts.removeAll { !ids.contains($0.id) }
    }

    /// Appends a placeholder rollout that names the winning revision if the latest rollout lost to a concurrent one.
    ///
    /// The placeholder becomes the latest attempt, which cancels a rollout that runs on the losing revision. It is marked
    /// as failed, with the winner as its base. All nodes derive the same placeholder.
    mutating func addPlaceholderForWinningRevision() {
        guard let latestAttempt, let committedRolloutInEffect, latestAttempt.revision.number < .max,
            (latestAttempt.state == .done ? latestAttempt.revision : latestAttempt.baseRevision)
                != committedRolloutInEffect.revision
        else { return }
        var record = Rollout()
        record.revision = ConfigurationRevision(
            number: latestAttempt.revision.number + 1,
            bundleHash: committedRolloutInEffect.revision.bundleHash
        )
        (record.baseRevision, record.state, record.times) = (
            committedRolloutInEffect.revision, .abandoned, latestAttempt.times
        )
        record.id = (latestAttempt.id &* 0x9E37_79B9_7F4A_7C15) ^ committedRolloutInEffect.id
        record.options.author = "apus"
        record.options.note = "conflict resolved in favor of revision \(committedRolloutInEffect.revision.number)"
        merge([record])
    }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packList(&rollouts)
        if packer.isDecoding { committedRolloutInEffect = committedRollouts.first }
    }

    /// Packs the lineage, which comes after the other fields of the enclosing message or file.
    package mutating func packLineage(_ packer: inout BinaryPacker) { packer.packStrings(&lineage) }
}
