import Gossip
import Logging

/// Handles cluster view updates from the gossip state machine and builds the ``ClusterReport``.
extension ClusterRunner {
    func publish(_ view: ClusterView) {
        self.view = view
        var loads: [String: MemberLoad] = [:]
        for member in view.members {
            let known = self.memberLoads[member.identity.name]
            loads[member.identity.name] = known?.identity == member.identity ? known : MemberLoad(member.identity)
        }
        self.memberLoads = loads
        self.hooks.onViewChanged(view)
    }

    func handleMemberGone(_ member: MemberIdentity) {
        if self.memberLoads[member.name]?.identity == member { self.memberLoads[member.name]?.clear() }
        self.hooks.onMemberGone(member)
    }

    /// Records that an authentic message came from a member.
    func recordMessage(_ sender: MemberIdentity) {
        if self.memberLoads[sender.name]?.identity == sender { self.memberLoads[sender.name]?.lastSeenAt = self.now }
    }

    func handleJoined() {
        if self.seedsIncludeFormerMembers {
            self.seedsIncludeFormerMembers = false
            self.dispatch(.seeds(self.addresses.map { self.seeds.addresses(for: $0) } ?? []))
        }
        guard !self.isJoined else { return }
        self.isJoined = true
        if !self.isAlone, self.addresses != nil {
            self.logger.notice("joined the cluster", metadata: ["members": "\(self.view?.liveMembers.count ?? 1)"])
        }
        self.hooks.onJoined()
    }

    /// Whether seeds are configured but no other live member is known.
    var isAlone: Bool { !self.settings.seeds.isEmpty && (self.view?.liveMembers.count ?? 1) <= 1 }

    /// Whether there are seeds on other hosts, or seeds that cannot be looked up.
    ///
    /// Without such seeds it is normal for a node to be alone: the instances of one host are started one after the other, and
    /// there may be only one.
    private var hasRemoteSeeds: Bool {
        self.seeds.hasUnresolvedSeeds || !self.seeds.resolvedAddresses.allSatisfy { self.seeds.isOnThisHost($0) }
    }

    /// Logs that no seed responds.
    ///
    /// Discovery continues.
    func logNoPeersFound() {
        let seeds = self.settings.seeds.map { "\($0.host):\($0.port)" }.joined(separator: ", ")
        self.logger.log(
            level: self.hasRemoteSeeds ? .warning : .notice,
            "no other member responds: this node is alone and keeps trying to join",
            metadata: ["join": "\(seeds)"]
        )
        self.hooks.onNoPeersFound()
    }

    /// The state of the cluster as operators see it.
    func report() -> ClusterReport {
        let now = self.now
        let members = (self.view?.members ?? []).map { member in
            let isLocal = member.identity == self.localIdentity
            let loads = self.memberLoads[member.identity.name]
            let load = isLocal ? self.localLoad : loads?.load ?? LoadReport()
            let localRate = self.localLoad.rates.reduce(0) { $0 + Double($1.milliPerSecond) } / 1_000
            return ClusterReport.Member(
                identity: member.identity,
                state: member.state,
                address: member.address.displayString,
                metadata: member.metadata,
                isTCPOnly: member.isTCPOnly,
                protocolNumber: member.protocolNumber,
                timeSinceLastSeen: isLocal ? .zero : loads?.lastSeenAt.map { max(.zero, now - $0) },
                timeSinceGone: member.goneSince.map { max(.zero, now - $0) },
                inFlight: Int(load.inFlight),
                connections: Int(load.connections),
                accepted: Int(load.accepted),
                requestsPerSecond: isLocal ? localRate : loads?.requestsPerSecond ?? 0,
                isLocal: isLocal
            )
        }
        return ClusterReport(
            clusterName: self.settings.clusterName,
            keyID: self.sealer.keyID?.description,
            isJoined: self.isJoined,
            isAlone: self.isAlone,
            isIsolated: self.isAlone && self.hasRemoteSeeds,
            missingSeeds: self.missingSeeds,
            blockedMembers: self.blockedMembers,
            commonProtocol: self.view?.commonProtocol ?? GossipProtocol.current,
            members: members,
            overrides: self.view?.overrides ?? [],
            traffic: self.traffic.report,
            trackedSenderCount: self.opener.senderCount
        )
    }
}
