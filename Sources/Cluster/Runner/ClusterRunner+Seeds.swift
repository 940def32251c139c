import Gossip
import Logging

/// What operators are told of seeds that do not take part, and of members that not all traffic reaches.
extension ClusterRunner {
    /// Notes what came of an attempt to talk with a seed, or of a packet from there; nil when the other understood it.
    func noteContact(_ trouble: SeedContacts.Trouble?, at address: PeerAddress) {
        // Anybody can send from any address, and only seeds are reported.
        guard let seed = self.seeds.found.first(where: address.isSamePlace) else { return }
        self.contacts.note(trouble, at: seed, now: self.now)
    }

    /// The seeds that do not take part, and why.
    ///
    /// A name may stand for several nodes. While one of them takes part, others may just be starting, or have gone, so only those with
    /// another key or of another cluster are named.
    var missingSeeds: [ClusterReport.Trouble] {
        self.seeds.all.flatMap { seed, addresses, failure -> [ClusterReport.Trouble] in
            let name = Self.name(of: seed)
            if let failure {
                guard self.now - failure.since >= self.contacts.patience else { return [] }
                let text =
                    "cannot be looked up (\(failure.reason)): correct it in cluster.join, or mend the name service"
                return [.init(name: name, kind: ClusterReport.Trouble.unknownName, text: text)]
            }
            let troubles = addresses.map(self.trouble)
            if let first = troubles.first, let trouble = first, troubles.allSatisfy({ $0 != nil }) {
                return [.init(name: name, kind: trouble.name, text: trouble.text)]
            }
            return zip(addresses, troubles).compactMap { address, trouble in
                guard let trouble, trouble == .otherKey || trouble == .otherCluster else { return nil }
                return .init(name: "\(name) (\(address.text))", kind: trouble.name, text: trouble.text)
            }
        }
    }

    private static func name(of seed: ClusterSettings.Seed) -> String {
        seed.host.contains(":") ? "[\(seed.host)]:\(seed.port)" : "\(seed.host):\(seed.port)"
    }

    /// What keeps a seed's address from taking part; nil when nothing is known against it, or a member lives there.
    private func trouble(at address: PeerAddress) -> SeedContacts.Trouble? {
        let isReachable = self.addresses?.canReach(address) ?? true
        guard let trouble = isReachable ? self.contacts.trouble(at: address) : .otherVersion, !self.isLiving(address)
        else { return nil }
        // The instances of a host name one another, and not all of them need to run.
        let isSpare = trouble == .unreachable && self.facts.instance > 0 && self.seeds.isHere(address)
        return isSpare ? nil : trouble
    }

    private func isLiving(_ address: PeerAddress) -> Bool {
        self.view?.living.contains { ([$0.address] + $0.otherAddresses).contains(where: address.isSamePlace) } ?? false
    }

    /// The living members that not all of this node's traffic reaches.
    var blockedMembers: [ClusterReport.Trouble] {
        self.view.map(MemberFault.troubles) ?? []
    }

    /// Logs which seeds do not take part, where that has changed.
    func tellSeeds() {
        // What was wrong before a seed took part is no reason why it does not do so later.
        self.contacts.forget(where: self.isLiving)
        let missing = self.missingSeeds
        guard missing != self.toldSeeds else { return }
        for seed in missing where !self.toldSeeds.contains(seed) {
            self.logger.warning(
                "a member to join does not take part: it \(seed.text)",
                metadata: ["seed": "\(seed.name)"]
            )
        }
        for (seed, addresses, _) in self.seeds.all where addresses.contains(where: self.isLiving) {
            let name = Self.name(of: seed)
            guard self.toldSeeds.contains(where: { $0.name == name }), !missing.contains(where: { $0.name == name })
            else { continue }
            self.logger.notice("a member to join takes part again", metadata: ["seed": "\(name)"])
        }
        self.toldSeeds = missing
    }
}
