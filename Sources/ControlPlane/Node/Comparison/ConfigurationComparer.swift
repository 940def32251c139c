import ApusConfiguration
import Base
import Control
import Gossip
import NIOConcurrencyHelpers
import ServiceLifecycle
import Statistics

/// Compares the members' configurations, for `apus diff` and for the list of problems.
///
/// Members gossip only a digest. The details are fetched from one member per configuration, and only if digests differ.
final class ConfigurationComparer: Service {
    private static let topic: MemberRPC.Topic = .init("configuration", usesLongTimeout: true, isConfidential: false)
    private static let checkInterval: Duration = .seconds(5)
    /// The number of differences that keeps a report within the response size that commands accept.
    private static let maxDifferences: Int = 10_000

    /// Asks for the digest and for parts of a ``ConfigurationSummary``.
    private struct Query: BinaryPackable, Sendable {
        var wantsEntries: Bool = false
        var wantsLimits: Bool = false

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packBool(&self.wantsEntries)
            packer.packBool(&self.wantsLimits)
        }
    }

    private let rpc: MemberRPC
    private let reloader: ConfigurationReloader
    private let readiness: NodeReadiness
    private let rollouts: RolloutService

    init(rpc: MemberRPC, _ components: NodeComponents, rollouts: RolloutService) {
        (self.rpc, self.reloader, self.readiness) = (rpc, components.reloader, components.readiness)
        self.rollouts = rollouts
        rpc.registerHandler(for: Self.topic) { [reloader = components.reloader] (query: Query) in
            var summary: ConfigurationSummary = reloader.summary
            if !query.wantsEntries { summary.entries = [] }
            if !query.wantsLimits { summary.limits = [] }
            return summary
        }
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            var monitor: MismatchMonitor = MismatchMonitor()
            while await Ticker.wait(every: Self.checkInterval) { await self.check(&monitor) }
        }
    }

    private func check(_ monitor: inout MismatchMonitor) async {
        // A member that is starting may still wait for the cluster's revision.
        let members: [MismatchMonitor.Member] = self.rpc.allMembers.compactMap { member in
            let metadata: MemberMetadata = member.metadata
            guard member.isLive, metadata.isReady, let digest = metadata.configurationDigest else { return nil }
            return .init(name: member.identity.name, host: metadata.host, instance: metadata.instance, digest: digest)
        }
        let groups: [ConfigurationGroup] = ConfigurationGroup.groups(
            of: Dictionary(members.map { ($0.name, $0.digest) }) { $1 }
        )
        if groups.count > 1 {
            let missing: [ConfigurationGroup] = groups.filter { !monitor.hasLimits(of: $0.digest) }
            for summary in await self.fetch(Query(wantsLimits: true), of: missing).values {
                monitor.recordLimits(of: summary)
            }
        }
        let drain: Configuration.Drain = self.reloader.drainSettings
        let problems: [NodeProblem] = monitor.update(
            members,
            isInRollout: self.rollouts.isRolloutRunning,
            drainTime: drain.maxNoticePeriod + drain.deadline,
            now: StatisticsSampler.now
        )
        self.readiness.configurationMismatches.withLockedValue { $0 = problems }
    }

    /// Returns the summaries by digest, each from a random member of its group, or from this node if it has the digest.
    private func fetch(_ query: Query, of groups: [ConfigurationGroup]) async -> [UInt64: ConfigurationSummary] {
        let local: ConfigurationSummary = self.reloader.summary
        let sources: [String] = groups.filter { $0.digest != local.digest }.compactMap { $0.members.randomElement() }
        let responses: [String: ConfigurationSummary] =
            await self.rpc.call(Self.topic, query, on: sources, expecting: ConfigurationSummary.self)
        let wanted: Set<UInt64> = Set(groups.map(\.digest))
        return Dictionary((responses.values + [local]).map { ($0.digest, $0) }) { $1 }.filter {
            wanted.contains($0.key)
        }
    }

    /// Compares the configurations of all live members.
    func diff() async -> ConfigurationDiff {
        let others: [ClusterView.Member] = self.rpc.liveMembers
        var digests: [String: UInt64] = [:]
        for member in others { digests[member.identity.name] = member.metadata.configurationDigest }
        // Ask the members too, since gossip lags behind a reload.
        var current: [String: UInt64] =
            await self.rpc.call(Self.topic, Query(), on: Array(digests.keys), expecting: ConfigurationSummary.self)
            .mapValues(\.digest)
        current[self.rpc.localNodeName] = self.reloader.summary.digest
        let groups: [ConfigurationGroup] = ConfigurationGroup.groups(of: digests.merging(current) { $1 })
        let summaries: [UInt64: ConfigurationSummary] =
            await self.fetch(Query(wantsEntries: true), of: ConfigurationGroup.groups(of: current))
        var table: SettingsTable = SettingsTable()
        var diff: ConfigurationDiff = ConfigurationDiff()
        for group in groups {
            let summary: ConfigurationSummary? = summaries[group.digest]
            if let summary, groups.count > 1 { table.add(summary.entries, of: group.name) }
            diff.configurations.append(.init(name: group.name, members: group.members, isCompared: summary != nil))
        }
        (diff.differences, diff.omittedCount) = table.differences(limit: Self.maxDifferences)
        let names: [String] = others.map(\.identity.name) + self.rpc.outdatedMembers.map(\.name)
        diff.unknownMembers = names.filter { digests[$0] == nil }.sorted()
        diff.lostMembers = self.rpc.members(.lost).map(\.identity.name)
        return diff
    }
}
