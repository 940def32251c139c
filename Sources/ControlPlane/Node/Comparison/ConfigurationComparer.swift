import ApusConfiguration
import Base
import Cluster
import Control
import Gossip
import NIOConcurrencyHelpers
import ServiceLifecycle
import Statistics

/// Compares the members' configurations, for `apus diff` and for the list of problems.
///
/// Members gossip only a digest that omits secrets, and send keyed hashes of those on request. The details are fetched
/// from one member per configuration.
final class ConfigurationComparer: Service {
    private typealias Response = ConfigurationQuery.Response

    private static let topic: MemberRPC.Topic = .init("configuration", usesLongTimeout: true, isConfidential: false)
    private static let checkInterval: Duration = .seconds(5)
    /// The number of differences that keeps a report within the response size that commands accept.
    private static let maxDifferences: Int = 10_000

    private let rpc: MemberRPC
    private let cluster: ClusterService
    private let reloader: ConfigurationReloader
    private let readiness: NodeReadiness
    private let rollouts: RolloutService

    init(rpc: MemberRPC, _ components: NodeComponents, rollouts: RolloutService) {
        (self.rpc, self.reloader, self.readiness) = (rpc, components.reloader, components.readiness)
        self.rollouts = rollouts
        self.cluster = components.cluster
        rpc.registerHandler(for: Self.topic) {
            [reloader = components.reloader, cluster = components.cluster] (query: ConfigurationQuery) in
            query.response(from: reloader.summary, keys: cluster.keys)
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
        var members: [MismatchMonitor.Member] = self.rpc.allMembers.compactMap { member in
            let metadata: MemberMetadata = member.metadata
            guard member.isLive, metadata.isReady, let digest = metadata.configurationDigest else { return nil }
            return .init(name: member.identity.name, host: metadata.host, instance: metadata.instance, digest: digest)
        }
        let groups: [ConfigurationGroup] = ConfigurationGroup.groups(
            of: Dictionary(members.map { ($0.name, $0.digest) }) { $1 }
        )
        if groups.count > 1 {
            let missing: [ConfigurationGroup] = groups.filter { !monitor.hasLimits(of: $0.digest) }
            for response in await self.fetch(ConfigurationQuery(wantsLimits: true), of: missing, keys: nil).values {
                monitor.recordLimits(of: response.summary)
            }
        }
        await self.addSecretsDigests(to: &members)
        let drain: Configuration.Drain = self.reloader.drainSettings
        let problems: [NodeProblem] = monitor.update(
            members,
            isInRollout: self.rollouts.isRolloutRunning,
            drainTime: drain.maxNoticePeriod + drain.deadline,
            now: StatisticsSampler.now
        )
        self.readiness.configurationMismatches.withLockedValue { $0 = problems }
    }

    /// Asks the other instances of this host for the digests of their secrets, which are not gossiped.
    private func addSecretsDigests(to members: inout [MismatchMonitor.Member]) async {
        let localName: String = self.rpc.localNodeName
        guard self.reloader.summary.hasSecrets, let keys = self.cluster.keys,
            let local = members.first(where: { $0.name == localName && $0.instance > 0 })
        else { return }

        let instances: [String] = members.filter { $0.host == local.host && $0.instance > 0 }.map(\.name)
        let responses: [String: Response] = await self.send(ConfigurationQuery(), to: instances, keys: keys)
        for (index, member) in members.enumerated() where responses[member.name]?.summary.digest == member.digest {
            members[index].secretsDigest = responses[member.name]?.secrets?.digest
        }
    }

    /// Returns the responses of the members, which may include this node.
    private func send(_ query: ConfigurationQuery, to members: [String], keys: KeyRing?) async -> [String: Response] {
        var query: ConfigurationQuery = query
        query.keyID = keys?.sealingKey.id.rawValue ?? 0
        var responses: [String: Response] = await self.rpc.call(
            Self.topic,
            query,
            on: members,
            expecting: Response.self
        )

        let localName: String = self.rpc.localNodeName
        if members.contains(localName) {
            responses[localName] = query.response(from: self.reloader.summary, keys: keys)
        }
        return responses
    }

    /// Returns one response for each group, by the group's name, from this node or else from a random member.
    private func fetch(_ query: ConfigurationQuery, of groups: [ConfigurationGroup], keys: KeyRing?) async
        -> [String: Response]
    {
        let localName: String = self.rpc.localNodeName
        let sources: [String?] = groups.map { $0.members.contains(localName) ? localName : $0.members.randomElement() }
        let responses: [String: Response] = await self.send(query, to: sources.compactMap(\.self), keys: keys)

        var result: [String: Response] = [:]
        for case (let group, let source?) in zip(groups, sources) {
            // The member may have reloaded in the meantime.
            guard let response = responses[source], response.summary.digest == group.digest,
                group.secretsDigest == nil || response.secrets?.digest == group.secretsDigest
            else { continue }
            result[group.name] = response
        }
        return result
    }

    /// Compares the configurations of all live members.
    func diff() async -> ConfigurationDiff {
        let others: [ClusterView.Member] = self.rpc.liveMembers
        let keys: KeyRing? = self.cluster.keys
        var digests: [String: UInt64] = [:]
        for member in others { digests[member.identity.name] = member.metadata.configurationDigest }

        // Ask the members too, since gossip lags behind a reload and omits secrets.
        let current: [String: Response] =
            await self.send(ConfigurationQuery(), to: Array(digests.keys) + [self.rpc.localNodeName], keys: keys)
        digests.merge(current.mapValues(\.summary.digest)) { $1 }
        let secrets: [String: UInt64] = current.compactMapValues(\.secrets?.digest)
        let groups: [ConfigurationGroup] = ConfigurationGroup.groups(of: digests).flatMap {
            $0.divided(bySecrets: secrets)
        }

        var sources: [ConfigurationGroup] = groups
        for (index, group) in groups.enumerated() {
            sources[index].members.removeAll { current[$0] == nil || secrets[$0] != group.secretsDigest }
        }
        let details: [String: Response] = await self.fetch(
            ConfigurationQuery(wantsEntries: true),
            of: sources,
            keys: keys
        )

        var diff: ConfigurationDiff = ConfigurationDiff()
        diff.configurations = groups.map {
            .init(name: $0.name, members: $0.members, isCompared: details[$0.name] != nil)
        }
        if groups.count > 1 {
            let columns: [SettingsColumn] = groups.compactMap { group in
                details[group.name].map { SettingsColumn(name: group.name, $0) }
            }
            (diff.differences, diff.omittedCount) = SettingsTable(columns).differences(limit: Self.maxDifferences)
        }

        let names: [String] = others.map(\.identity.name) + self.rpc.outdatedMembers.map(\.name)
        diff.unknownMembers = names.filter { digests[$0] == nil }.sorted()
        diff.lostMembers = self.rpc.members(.lost).map(\.identity.name)
        let withUnknownSecrets: [String] = digests.keys.filter { secrets[$0] == nil }.sorted()
        if self.reloader.summary.hasSecrets, digests.count > 1, !withUnknownSecrets.isEmpty {
            diff.membersWithUnknownSecrets = withUnknownSecrets
        }
        return diff
    }
}
