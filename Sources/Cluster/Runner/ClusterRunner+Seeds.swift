import Gossip
import Logging

/// Diagnostics for missing seeds and partly unreachable members.
extension ClusterRunner {
    /// Records the outcome of contacting a seed, or of a packet from it.
    ///
    /// Nil means success.
    func recordSeedContact(_ problem: SeedDiagnostics.Problem?, at address: PeerAddress) {
        // Track only seed addresses: source addresses can be spoofed, and only seed problems are reported.
        guard let seed = self.seeds.resolvedAddresses.first(where: address.isSameEndpoint) else { return }
        self.seedDiagnostics.record(problem, at: seed, now: self.now)
    }

    /// The seeds that have not joined, with the reasons.
    ///
    /// A name may resolve to several nodes. While one is a member, the others may be starting or gone, so only key and
    /// cluster mismatches are reported.
    var missingSeeds: [ClusterReport.Problem] {
        self.seeds.all.flatMap { seed, addresses, failure -> [ClusterReport.Problem] in
            let name = Self.name(of: seed)
            if let failure {
                guard self.now - failure.firstFailedAt >= self.seedDiagnostics.gracePeriod else { return [] }
                let text =
                    "cannot be resolved (\(failure.reason)): correct it in cluster.join, or fix DNS"
                return [.init(name: name, kind: ClusterReport.Problem.unresolvedNameKind, message: text)]
            }
            let problems = addresses.map(self.seedProblem)
            if let first = problems.first, let problem = first, problems.allSatisfy({ $0 != nil }) {
                return [.init(name: name, kind: problem.name, message: problem.message)]
            }
            return zip(addresses, problems).compactMap { address, problem in
                guard let problem, problem == .keyMismatch || problem == .clusterMismatch else { return nil }
                return .init(name: "\(name) (\(address.displayString))", kind: problem.name, message: problem.message)
            }
        }
    }

    private static func name(of seed: ClusterSettings.Seed) -> String {
        seed.host.contains(":") ? "[\(seed.host)]:\(seed.port)" : "\(seed.host):\(seed.port)"
    }

    /// The problem at a seed address, or nil if none is known or a live member is there.
    private func seedProblem(at address: PeerAddress) -> SeedDiagnostics.Problem? {
        let isReachable = self.addresses?.canReach(address) ?? true
        guard let problem = isReachable ? self.seedDiagnostics.problem(at: address) : .ipVersionMismatch,
            !self.hasLiveMember(address)
        else { return nil }
        // Instances on one host list each other as seeds, and not all of them need to be running.
        let isStoppedLocalInstance =
            problem == .unreachable && self.metadata.instance > 0 && self.seeds.isOnThisHost(address)
        return isStoppedLocalInstance ? nil : problem
    }

    private func hasLiveMember(_ address: PeerAddress) -> Bool {
        self.view?.liveMembers.contains { ([$0.address] + $0.otherAddresses).contains(where: address.isSameEndpoint) }
            ?? false
    }

    /// The live members to which some traffic is blocked.
    var blockedMembers: [ClusterReport.Problem] {
        self.view.map(MemberLinkProblem.problems) ?? []
    }

    /// Logs changes in the set of missing seeds.
    func logSeedChanges() {
        // A problem from before a seed joined must not be blamed for a later outage.
        self.seedDiagnostics.clearProblems(where: self.hasLiveMember)
        let missing = self.missingSeeds
        guard missing != self.loggedSeedProblems else { return }
        for seed in missing where !self.loggedSeedProblems.contains(seed) {
            self.logger.warning(
                "cannot join seed: it \(seed.message)",
                metadata: ["seed": "\(seed.name)"]
            )
        }
        for (seed, addresses, _) in self.seeds.all where addresses.contains(where: self.hasLiveMember) {
            let name = Self.name(of: seed)
            guard self.loggedSeedProblems.contains(where: { $0.name == name }),
                !missing.contains(where: { $0.name == name })
            else { continue }
            self.logger.notice("seed rejoined the cluster", metadata: ["seed": "\(name)"])
        }
        self.loggedSeedProblems = missing
    }
}
