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
        limits.members = machine.memberTable.entries.count
        limits.updates = machine.updateQueue.count
        limits.overrides = machine.overrides.all.count { $0.kind == .override }
        limits.waiting =
            machine.probes.count + machine.relayedProbes.count + machine.suspicions.count
            + machine.deadMemberRechecks.count + machine.pendingTCPRequests.count + machine.rebroadcasts.count
        limits.relayedBytes = machine.relayBatch.byteCount
        if limits.members > settings.maxMembers || machine.memberTable.count > settings.maxMembers {
            fail("\(process.identity) holds \(limits.members) members")
        }
        if limits.overrides > settings.maxOverrides {
            fail("\(process.identity) holds \(limits.overrides) decisions")
        }
        if limits.updates > 512 { fail("\(process.identity) has \(limits.updates) queued updates") }
        if machine.probes.count > 16 || machine.relayedProbes.count > 64 || machine.deadMemberRechecks.count > 128
            || machine.pendingTCPRequests.count > 18 || machine.rebroadcasts.count > 8
            || machine.suspicions.count > machine.memberTable.liveMemberSlots.count
        {
            fail("\(process.identity) has \(limits.waiting) pending operations")
        }
        if limits.relayedBytes > 256 << 10 { fail("\(process.identity) relays \(limits.relayedBytes) bytes") }
        measures.limits.merge(limits)
        guard !isHostile else { return }
        for slot in machine.memberTable.slotsSortedByMemberName {
            let entry = machine.memberTable.entries[slot]
            let last = process.incarnations[entry.identity] ?? 0
            if entry.incarnation < last {
                fail("\(process.identity) goes back from \(last) to \(entry.incarnation) of \(entry.identity)")
            }
            process.incarnations[entry.identity] = entry.incarnation
        }
        for member in process.loads.keys where !process.isLive(member) {
            fail("\(process.identity) still has load from departed \(member)")
        }
        for member in process.healthReports.keys where !process.isLive(member) {
            fail("\(process.identity) still has health reports from departed \(member)")
        }
    }
}
