import Gossip
import Logging

/// Diagnostics for missing seeds and partly unreachable members.
extension ClusterRunner {
    /// Records the outcome of contacting a seed, or of a packet from it.
    ///
    /// Nil means success.
    func noteContact(_ trouble: SeedDiagnostics.Problem?, at address: PeerAddress) {
        // Anybody can send from any address, and only seeds are reported.
        guard let seed = self.seeds.found.first(where: address.isSamePlace) else { return }
        self.contacts.note(trouble, at: seed, now: self.now)
    }

    /// The seeds that have not joined, with the reasons.
    ///
    /// A name may resolve to several nodes. While one is a member, the others may be starting or gone, so only key and
    /// cluster mismatches are reported.
    var missingSeeds: [ClusterReport.Problem] {
        self.seeds.all.flatMap { seed, addresses, failure -> [ClusterReport.Problem] in
            let name = Self.name(of: seed)
            if let failure {
                guard self.now - failure.since >= self.contacts.patience else { return [] }
                let text =
                    "cannot be resolved (\(failure.reason)): correct it in cluster.join, or fix DNS"
                return [.init(name: name, kind: ClusterReport.Problem.unknownName, text: text)]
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

    /// The problem at a seed address, or nil if none is known or a live member is there.
    private func trouble(at address: PeerAddress) -> SeedDiagnostics.Problem? {
        let isReachable = self.addresses?.canReach(address) ?? true
        guard let trouble = isReachable ? self.contacts.trouble(at: address) : .otherVersion, !self.isLiving(address)
        else { return nil }
        // Instances on one host list each other as seeds, and not all of them need to be running.
        let isSpare = trouble == .unreachable && self.facts.instance > 0 && self.seeds.isHere(address)
        return isSpare ? nil : trouble
    }

    private func isLiving(_ address: PeerAddress) -> Bool {
        self.view?.living.contains { ([$0.address] + $0.otherAddresses).contains(where: address.isSamePlace) } ?? false
    }

    /// The live members to which some traffic is blocked.
    var blockedMembers: [ClusterReport.Problem] {
        self.view.map(MemberLinkProblem.troubles) ?? []
    }

    /// Logs changes in the set of missing seeds.
    func tellSeeds() {
        // A problem from before a seed joined must not be blamed for a later outage.
        self.contacts.forget(where: self.isLiving)
        let missing = self.missingSeeds
        guard missing != self.toldSeeds else { return }
        for seed in missing where !self.toldSeeds.contains(seed) {
            self.logger.warning(
                "cannot join seed: it \(seed.text)",
                metadata: ["seed": "\(seed.name)"]
            )
        }
        for (seed, addresses, _) in self.seeds.all where addresses.contains(where: self.isLiving) {
            let name = Self.name(of: seed)
            guard self.toldSeeds.contains(where: { $0.name == name }), !missing.contains(where: { $0.name == name })
            else { continue }
            self.logger.notice("seed rejoined the cluster", metadata: ["seed": "\(name)"])
        }
        self.toldSeeds = missing
    }
}
