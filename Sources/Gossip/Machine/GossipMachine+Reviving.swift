/// The address of a seed or former member that may be alive but is not known to be.
private struct ReconnectTarget {
    var address: PeerAddress
    /// The member that was there; nil for a seed.
    var slot: Int?
}

/// Partition recovery: dead members, and seeds without a live member, are pinged round-robin indefinitely.
extension GossipMachine {
    /// For how long members that have left are pinged: restarts and upgrades take less.
    private static let returnTime = Duration.seconds(600)
    /// Members that were alive within this time are likelier to come back than others.
    private static let recentTime = Duration.seconds(600)

    /// Pings one of the likely addresses and one of the others.
    ///
    /// Seeds and members that were alive recently have a rotation of their own. So after a partition it does not matter how many
    /// members died on the days before.
    mutating func reviveNext() {
        agenda.revive = time + settings.reviveInterval
        let seedPlaces = absentSeeds().map { ReconnectTarget(address: $0, slot: nil) }
        var recent: [ReconnectTarget] = []
        var others: [ReconnectTarget] = []
        for slot in table.gone where slot > 0 {
            // A member that has left may have restarted, and may find nobody if all seeds are down.
            let entry = table.entries[slot]
            guard entry.state == .dead || time - entry.since < Self.returnTime else { continue }
            let isRecent = entry.lastLived.map { time - $0 < Self.recentTime } ?? false
            let place = ReconnectTarget(address: entry.address, slot: slot)
            if isRecent { recent.append(place) } else { others.append(place) }
        }
        // If a seed's address is that of a dead member, the ping is addressed to that member, which is then told that it counts
        // as dead.
        let known = recent + others
        let seeds = seedPlaces.map { seed in known.first { isAt(seed.address, $0) } ?? seed }
        recent.removeAll { place in seeds.contains { $0.slot == place.slot } }
        others.removeAll { place in seeds.contains { $0.slot == place.slot } }
        agenda.reviveCount &+= 1
        ask(seeds + recent, turn: agenda.reviveCount)
        ask(others, turn: agenda.reviveCount)
        if isJoined { connectToSeeds(turn: agenda.reviveCount) }
    }

    /// The maximum number of absent seeds contacted over TCP at once.
    private static let connectionsMax = 3

    /// Connects to absent seeds round-robin.
    ///
    /// Only TCP reveals why a seed cannot join, since packets sealed with the wrong key are silently dropped.
    private mutating func connectToSeeds(turn: Int) {
        let absent = absentSeeds()
        guard !absent.isEmpty else { return }
        var record = ownRecord
        record.state = .alive
        let count = min(Self.connectionsMax, absent.count)
        for place in 0..<count {
            let address = absent[(turn * count + place) % absent.count]
            _ = openStreamProbe(.revive, of: record, target: .anyone, at: address)
        }
    }

    /// The seeds' addresses at which no live member is known.
    private func absentSeeds() -> [PeerAddress] {
        seeds.others.filter { address in
            !table.living.contains { table.entries[$0].isAt(address) }
        }
    }

    private func isAt(_ address: PeerAddress, _ place: ReconnectTarget) -> Bool {
        place.slot.map { table.entries[$0].isAt(address) } ?? false
    }

    private mutating func ask(_ places: [ReconnectTarget], turn: Int) {
        guard !places.isEmpty else { return }
        let place = places[turn % places.count]
        let round = turn / places.count
        let record = place.slot.map { table.entries[$0].record(now: time) }
        let target = place.slot.map { table.entries[$0].target } ?? .anyone
        // The addresses rotate in such a way that over time each is tried over both UDP and TCP.
        let address =
            place.slot.map { table.entries[$0].address(in: round + round / 4, table.versions) } ?? place.address
        // Every fourth attempt uses TCP, for nodes that UDP does not reach. An address that led back to this node, such as that
        // of a load balancer, is always tried over TCP: a new connection may lead to another node, while packets keep going to
        // the same one.
        if round % 4 == 3 || seeds.returns(address) {
            var stand = record ?? ownRecord
            if record == nil { stand.state = .alive }
            _ = openStreamProbe(.revive, of: stand, target: target, at: address)
        } else {
            sendQuestion(to: address, target: target, accusation: record)
        }
    }
}
