import Gossip
import Logging

/// Determines and logs why seeds have not joined.
final class SeedProblemReporter {
    /// The latest cluster view, which shows the seeds that have joined.
    var view: ClusterView?
    /// This node's number among the Apus instances on its host.
    var localInstanceNumber: Int
    private let addressMonitor: GossipAddressMonitor
    private let settings: ClusterSettings
    private let logger: Logger
    /// The number of connections that were closed without a response, by member address.
    private var missingResponseCounts: [PeerAddress: Int] = [:]
    private var seedDiagnostics: SeedDiagnostics
    /// The seed problems that were last logged.
    private var loggedSeedProblems: [ClusterReport.Problem] = []

    init(_ monitor: GossipAddressMonitor, settings: ClusterSettings, logger: Logger) {
        (self.addressMonitor, self.settings, self.logger) = (monitor, settings, logger)
        self.localInstanceNumber = Int(settings.metadata.instance)
        self.seedDiagnostics = SeedDiagnostics(gracePeriod: settings.seedLookupOptions.gracePeriod)
    }

    /// Counts a request that got no response, and warns that the member probably cannot decrypt this node's requests.
    ///
    /// The first failure is ignored, since the member may still be starting. The warning is not repeated until a member
    /// has responded.
    func recordMissingResponse(from address: PeerAddress, keyID: String?) {
        self.missingResponseCounts[address, default: 0] += 1
        guard self.missingResponseCounts[address] == 2, self.missingResponseCounts.values.count(where: { $0 >= 2 }) == 1
        else {
            return
        }
        self.logger.warning(
            """
            a member closes connections without responding: this node has a different key (cluster.key_file) or \
            cluster name (cluster.name)
            """,
            metadata: [
                "address": "\(address.displayString)", "key_id": "\(keyID ?? "none")",
                "cluster": "\(self.settings.clusterName)",
            ]
        )
    }

    /// Records that another member has responded.
    func resetMissingResponseCounts() { self.missingResponseCounts = [:] }

    /// Records the outcome of a gossip TCP request to an address that may belong to a seed.
    func record(_ outcome: OutboundGossipHandler.Outcome, hasValidResponse: Bool, at address: PeerAddress) {
        switch outcome {
        // Record only success here. For an invalid response, the reason was recorded when it was dropped.
        case .responded, .dropped: if hasValidResponse { self.recordSeedContact(nil, at: address) }
        case .noResponse: self.recordSeedContact(.noResponse, at: address)
        case .timeout(isConnected: true): self.recordSeedContact(.timedOut, at: address)
        case .failed, .timeout: self.recordSeedContact(.unreachable, at: address)
        }
    }

    /// Records the outcome of contacting a seed, or of a packet from it.
    ///
    /// Nil means success.
    func recordSeedContact(_ problem: SeedDiagnostics.Problem?, at address: PeerAddress) {
        // Track only seed addresses: source addresses can be spoofed, and only seed problems are reported.
        guard let seed = self.addressMonitor.seeds.resolvedAddresses.first(where: address.isSameEndpoint) else {
            return
        }
        self.seedDiagnostics.record(problem, at: seed, now: .uptime)
    }

    /// The seeds that have not joined the cluster, with the reasons.
    ///
    /// A seed's host name may resolve to several nodes. If one of them has joined, the others may just be starting or
    /// gone, so they are reported only for a wrong key or cluster name.
    var failingSeeds: [ClusterReport.Problem] {
        self.addressMonitor.seeds.lookupResultsBySeed.flatMap { seed, addresses, failure -> [ClusterReport.Problem] in
            let name = Self.hostAndPort(of: seed)
            if let failure {
                guard Duration.uptime - failure.firstFailedAt >= self.seedDiagnostics.gracePeriod else { return [] }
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

    private static func hostAndPort(of seed: ClusterSettings.Seed) -> String {
        seed.host.contains(":") ? "[\(seed.host)]:\(seed.port)" : "\(seed.host):\(seed.port)"
    }

    /// The problem at a seed address, or nil if none is known or a live member is there.
    private func seedProblem(at address: PeerAddress) -> SeedDiagnostics.Problem? {
        let isReachable = self.addressMonitor.addresses?.canReach(address) ?? true
        guard let problem = isReachable ? self.seedDiagnostics.problem(at: address) : .ipVersionMismatch,
            !self.hasLiveMember(at: address)
        else { return nil }
        // Do not report a stopped Apus instance on this host: instances list each other as seeds, but not all need to be running.
        let isStoppedLocalInstance =
            problem == .unreachable && self.localInstanceNumber > 0 && self.addressMonitor.seeds.isOnThisHost(address)
        return isStoppedLocalInstance ? nil : problem
    }

    private func hasLiveMember(at address: PeerAddress) -> Bool {
        self.view?.liveMembers.contains {
            ([$0.address] + $0.alternateAddresses).contains(where: address.isSameEndpoint)
        }
            ?? false
    }

    /// Logs changes in the set of missing seeds.
    func logSeedChanges() {
        // Clear the recorded errors of seeds that have joined, so that they are not reported as the cause of a later
        // outage.
        self.seedDiagnostics.clearProblems(where: self.hasLiveMember)
        let missing = self.failingSeeds
        guard missing != self.loggedSeedProblems else { return }
        for seed in missing where !self.loggedSeedProblems.contains(seed) {
            self.logger.warning(
                "cannot join seed: it \(seed.message)",
                metadata: ["seed": "\(seed.name)"]
            )
        }
        for (seed, addresses, _) in self.addressMonitor.seeds.lookupResultsBySeed
        where addresses.contains(where: self.hasLiveMember) {
            let name = Self.hostAndPort(of: seed)
            guard self.loggedSeedProblems.contains(where: { $0.name == name }),
                !missing.contains(where: { $0.name == name })
            else { continue }
            self.logger.notice("seed rejoined the cluster", metadata: ["seed": "\(name)"])
        }
        self.loggedSeedProblems = missing
    }
}
