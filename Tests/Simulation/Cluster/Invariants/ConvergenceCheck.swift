@testable import Gossip

/// Checks whether all members agree on membership, metadata, overrides, load and health reports.
struct ConvergenceCheck {
    private let simulation: ClusterSimulation
    private let members: [SimulatedProcess]
    private let live: [MemberIdentity]

    init(_ simulation: ClusterSimulation) {
        self.simulation = simulation
        members = simulation.members
        live = members.map(\.identity).sorted()
    }

    /// The first difference; nil when there is none.
    var firstDifference: String? {
        for process in members {
            if let difference = differenceOfMembers(process) { return difference }
        }
        if simulation.checker.isHostile { return nil }
        if let difference = differenceOfOverrides { return difference }
        guard simulation.scenario.interval != nil else { return nil }
        let truth = members.map { Self.nonZero($0.report.backendCounts.map { ($0.key, $0.inFlight) }) }
        for process in members {
            if let difference = differenceOfLoads(process, truth) { return difference }
        }
        return nil
    }

    private func differenceOfMembers(_ process: SimulatedProcess) -> String? {
        if simulation.hosts[process.host].stop != nil { return "\(process.identity) is paused" }
        guard let view = process.view else { return "\(process.identity) sees nobody" }
        let seen = view.members.filter(\.isLive)
        if simulation.checker.isHostile {
            let missing = live.first { identity in !seen.contains { $0.identity == identity } }
            return missing.map { "\(process.identity) does not see \($0)" }
        }
        guard process.isJoined else { return "\(process.identity) has not joined" }
        guard seen.count == live.count else {
            return "\(process.identity) sees \(view.summary) and not \(live.map(\.name))"
        }
        for (member, identity) in zip(seen, live) {
            if member.identity != identity { return "\(process.identity) sees \(member.identity) for \(identity)" }
            guard let subject = simulation.checker.lives[identity]?.process else { continue }
            if member.metadata != subject.metadata || member.address != simulation.hosts[subject.host].address {
                return "\(process.identity) has stale metadata for \(identity)"
            }
        }
        return nil
    }

    private var differenceOfOverrides: String? {
        guard let first = members.first, let expected = first.view?.overrides else { return nil }
        for process in members where process.view?.overrides != expected {
            return "\(first.identity) has \(expected.count) overrides, and \(process.identity) differs"
        }
        for process in members where process.machine.digest != first.machine.digest {
            return "digests of \(first.identity) and \(process.identity) differ: "
                + "\(first.machine.memberTable.summary) and \(process.machine.memberTable.summary)"
        }
        for (subject, backendOverride) in simulation.checker.established {
            guard let held = first.machine.overrides[subject],
                held == backendOverride || held.supersedes(backendOverride)
            else {
                return "\(backendOverride) was lost"
            }
        }
        return nil
    }

    private func differenceOfLoads(_ process: SimulatedProcess, _ truth: [[BackendKey: UInt32]]) -> String? {
        for (subject, counts) in zip(members, truth) where subject !== process {
            guard simulation.network.isOpen(.udp, from: subject.host, to: process.host) else { continue }
            let receivedLoad = process.loads[subject.identity]
            let receivedCounts = Self.nonZero((receivedLoad?.counts ?? [:]).map { ($0.key, $0.value) })
            if receivedCounts != counts || receivedLoad?.inFlight != subject.report.inFlight {
                return "\(process.identity) counts \(receivedCounts) of \(subject.identity) and not \(counts)"
            }
            let healthReports = process.healthReports[subject.identity] ?? [:]
            for healthReport in subject.ownHealthReports
            where healthReports[healthReport.key]?.isUp != healthReport.isUp {
                return "\(process.identity) has a stale health report from \(subject.identity)"
            }
        }
        let extra = Set(process.loads.keys).union(process.healthReports.keys).subtracting(live)
        return extra.first.map { "\(process.identity) still has reports from departed \($0)" }
    }

    private static func nonZero(_ counts: [(BackendKey, UInt32)]) -> [BackendKey: UInt32] {
        var result: [BackendKey: UInt32] = [:]
        for (key, count) in counts where count > 0 { result[key] = count }
        return result
    }
}

extension ClusterView {
    /// The members in one line.
    var summary: String {
        members.map { "\($0.identity.name):\($0.state.name)" }.joined(separator: " ")
            + " decisions:\(overrides.count)"
    }
}

extension MemberTable {
    /// The records in one line.
    var summary: String {
        slotsSortedByMemberName.map { slot in
            let entry = entries[slot]
            return "\(entry.identity.name)@\(entry.identity.epoch % 1_000_000)/\(entry.incarnation)\(entry.state.name)"
        }.joined(separator: " ")
    }
}
