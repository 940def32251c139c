import Cluster
import Control
import Gossip

extension ClusterReport {
    /// The members in their admin API form.
    var memberReports: [MemberReport] {
        var digests: [String: UInt64] = [:]
        for member in self.members where member.state == .alive || member.state == .suspect {
            digests[member.identity.name] = member.metadata.configurationDigest
        }
        let names: [UInt64: String] = Dictionary(ConfigurationGroup.groups(of: digests).map { ($0.digest, $0.name) }) {
            $1
        }
        return self.members.map { member in
            var report: MemberReport = MemberReport(member)
            report.configuration = digests[member.identity.name].flatMap { names[$0] }
            return report
        }
    }
}

extension MemberReport {
    fileprivate init(_ member: ClusterReport.Member) {
        self.init(
            name: member.identity.name,
            state: State(rawValue: member.state.name) ?? .dead,
            address: member.address,
            host: member.metadata.host,
            instanceNumber: member.metadata.instance == 0 ? nil : Int(member.metadata.instance),
            zone: member.metadata.zone.isEmpty ? nil : member.metadata.zone,
            version: member.metadata.version,
            ready: member.metadata.isReady && (member.state == .alive || member.state == .suspect),
            draining: member.metadata.isDraining,
            startUnixMilliseconds: Int(clamping: member.identity.epoch),
            inFlight: member.inFlight,
            requestsPerSecond: member.requestsPerSecond,
            secondsSinceLastReport: member.timeSinceLastSeen.map { $0 / .seconds(1) },
            secondsSinceDeparture: member.timeSinceGone.map { $0 / .seconds(1) },
            isReachableOnlyOverTCP: member.isTCPOnly,
            gossipProtocolVersion: member.protocolNumber.map { Int($0) },
            isLocal: member.isLocal
        )
    }
}

extension ClusterStatus {
    /// Converts a cluster report to its admin API form.
    init(_ report: ClusterReport) {
        self.init(
            name: report.clusterName,
            keyID: report.keyID,
            isEncryptionDisabled: report.isInsecure,
            hasJoined: report.isJoined,
            hasNoLivePeers: report.hasNoLivePeers,
            isCutOffFromRemoteSeeds: report.isIsolatedFromRemoteSeeds,
            gossipProtocolVersion: Int(report.lowestGossipProtocolVersion),
            missingSeeds: report.failingSeeds.map { .init($0) },
            blockedMembers: report.memberConnectivityProblems.map { .init($0) }
        )
    }
}

extension ClusterStatus.PeerProblem {
    fileprivate init(_ problem: ClusterReport.Problem) {
        self.init(name: problem.name, code: problem.kind, message: problem.message)
    }
}
