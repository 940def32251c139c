@testable import Gossip

extension InvariantChecker {
    /// Checks each machine's state against its limits.
    func inspect(_ simulation: ClusterSimulation) {
        for host in simulation.hosts {
            guard let process = host.process else { continue }
            inspect(process)
        }
    }

    private func inspect(_ process: SimulatedProcess) {
        let machine = process.machine
        var limits = SimulationStatistics.PeakUsage()
        limits.members = machine.table.entries.count
        limits.news = machine.news.count
        limits.overrides = machine.decisions.all.count { $0.kind == .override }
        limits.waiting =
            machine.probes.count + machine.relayedProbes.count + machine.suspicions.count
            + machine.verifications.count + machine.exchanges.count + machine.echoes.count
        limits.relayedBytes = machine.relayBatch.bytes
        if limits.members > settings.membersMax || machine.table.count > settings.membersMax {
            object("\(process.identity) holds \(limits.members) members")
        }
        if limits.overrides > settings.overridesMax {
            object("\(process.identity) holds \(limits.overrides) decisions")
        }
        if limits.news > 512 { object("\(process.identity) has \(limits.news) queued updates") }
        if machine.probes.count > 16 || machine.relayedProbes.count > 64 || machine.verifications.count > 128
            || machine.exchanges.count > 18 || machine.echoes.count > 8
            || machine.suspicions.count > machine.table.living.count
        {
            object("\(process.identity) has \(limits.waiting) pending operations")
        }
        if limits.relayedBytes > 256 << 10 { object("\(process.identity) relays \(limits.relayedBytes) bytes") }
        measures.limits.merge(limits)
        guard !isHostile else { return }
        for slot in machine.table.sorted {
            let entry = machine.table.entries[slot]
            let last = process.incarnations[entry.identity] ?? 0
            if entry.incarnation < last {
                object("\(process.identity) goes back from \(last) to \(entry.incarnation) of \(entry.identity)")
            }
            process.incarnations[entry.identity] = entry.incarnation
        }
        for member in process.loads.keys where !process.isLiving(member) {
            object("\(process.identity) still has load from departed \(member)")
        }
        for member in process.opinions.keys where !process.isLiving(member) {
            object("\(process.identity) still has health reports from departed \(member)")
        }
    }
}
