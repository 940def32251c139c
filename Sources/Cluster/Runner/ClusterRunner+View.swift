import Gossip
import Logging

/// Processes what the gossip machine publishes, and reports it.
extension ClusterRunner {
    func publish(_ view: ClusterView) {
        self.view = view
        var heard: [String: MemberLoad] = [:]
        for member in view.members {
            let known = self.heard[member.identity.name]
            heard[member.identity.name] = known?.identity == member.identity ? known : MemberLoad(member.identity)
        }
        self.heard = heard
        self.hooks.onView(view)
    }

    func forget(_ member: MemberIdentity) {
        if self.heard[member.name]?.identity == member { self.heard[member.name]?.void() }
        self.hooks.onGone(member)
    }

    /// Records that an authentic message came from a member.
    func hear(_ sender: MemberIdentity) {
        if self.heard[sender.name]?.identity == sender { self.heard[sender.name]?.heardAt = self.now }
    }

    func joined() {
        if self.hasFormerMembers {
            self.hasFormerMembers = false
            self.feed(.seeds(self.addresses.map { self.seeds.addresses(for: $0) } ?? []))
        }
        guard !self.isJoined else { return }
        self.isJoined = true
        if !self.isAlone, self.addresses != nil {
            self.logger.notice("joined the cluster", metadata: ["members": "\(self.view?.living.count ?? 1)"])
        }
        self.hooks.onJoined()
    }

    /// Whether no other member is known to live, though there are seeds.
    var isAlone: Bool { !self.settings.seeds.isEmpty && (self.view?.living.count ?? 1) <= 1 }

    /// Whether there are seeds on other hosts, or seeds that cannot be looked up.
    ///
    /// Without such seeds it is normal for a node to be alone: the instances of one host are started one after the other, and
    /// there may be only one.
    private var hasRemoteSeeds: Bool {
        self.seeds.isIncomplete || !self.seeds.found.allSatisfy { self.seeds.isHere($0) }
    }

    /// Logs that no seed responds.
    ///
    /// Discovery continues.
    func foundNobody() {
        let seeds = self.settings.seeds.map { "\($0.host):\($0.port)" }.joined(separator: ", ")
        self.logger.log(
            level: self.hasRemoteSeeds ? .warning : .notice,
            "no other member responds: this node is alone and keeps trying to join",
            metadata: ["join": "\(seeds)"]
        )
        self.hooks.onAlone()
    }

    /// The state of the cluster as operators see it.
    func report() -> ClusterReport {
        let now = self.now
        let members = (self.view?.members ?? []).map { member in
            let isOwn = member.identity == self.own
            let heard = self.heard[member.identity.name]
            let load = isOwn ? self.ownLoad : heard?.load ?? LoadReport()
            let ownRate = self.ownLoad.rates.reduce(0) { $0 + Double($1.milliPerSecond) } / 1_000
            return ClusterReport.Member(
                identity: member.identity,
                state: member.state,
                address: member.address.text,
                facts: member.facts,
                isTCPOnly: member.isTCPOnly,
                protocolNumber: member.protocolNumber,
                lastHeardAge: isOwn ? .zero : heard?.heardAt.map { max(.zero, now - $0) },
                goneAge: member.goneSince.map { max(.zero, now - $0) },
                inFlight: Int(load.inFlight),
                connections: Int(load.connections),
                accepted: Int(load.accepted),
                requestsPerSecond: isOwn ? ownRate : heard?.requestsPerSecond ?? 0,
                isOwn: isOwn
            )
        }
        return ClusterReport(
            clusterName: self.settings.clusterName,
            keyID: self.sealer.keyID?.description,
            isJoined: self.isJoined,
            isAlone: self.isAlone,
            isCutOff: self.isAlone && self.hasRemoteSeeds,
            missingSeeds: self.missingSeeds,
            blockedMembers: self.blockedMembers,
            commonProtocol: self.view?.commonProtocol ?? GossipProtocol.own,
            members: members,
            decisions: self.view?.decisions ?? [],
            traffic: self.traffic.report,
            rememberedSenders: self.opener.senderCount
        )
    }
}
