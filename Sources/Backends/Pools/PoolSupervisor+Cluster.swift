import ApusConfiguration
import Balancing
import Base
import Gossip
import Health

/// Reports from other members of the cluster, and to them.
extension PoolSupervisor {
    /// Applies which members are alive, and which of them take new work.
    func apply(_ members: [ClusterView.Member]) {
        let names = Set(members.map(\.identity.name))
        for name in self.othersInFlight.keys where !names.contains(name) { self.othersInFlight[name] = nil }
        self.members = members.map {
            WaterFilling.Member(name: $0.identity.name, takesWork: !$0.facts.isDraining)
        }
        let now = self.now()
        let hasMoreRoom = self.coordinator?.setMembers(self.members) == true
        // A node that is left alone has to use its own counts from now on, and nothing refreshes the shares any more.
        if self.coordinator?.refresh(now: now) == true || hasMoreRoom { self.loops.offerRoom() }
        // Where all members drain, some have to check all the same: the work that they have goes on.
        let able = members.filter { !$0.facts.isDraining }
        let checking = (able.isEmpty ? members : able).map(\.identity.name)
        guard checking != self.checkingMembers else { return }
        self.checkingMembers = checking
        self.shareLimit()
        self.assignChecks()
    }

    /// Receives what members reported to the pool's supervisor before a reload, as far as it is about the same backends.
    ///
    /// They report it again within a second, and until then limits would be wrong.
    func receiveReports(to former: PoolSupervisor) {
        let indices = self.roster.indices(in: former.roster)
        self.ownLimit = former.ownLimit
        let now = self.now()
        if let coordinator = former.coordinator {
            self.coordinator?.takeOver(from: coordinator, indices: indices, members: self.members, now: now)
        }
        for (member, counts) in former.othersInFlight {
            let known = indices.enumerated().compactMap { index, former in
                former.map { WaterFilling.Report.Count(backend: index, inFlight: counts[$0]) }
            }
            self.receive(WaterFilling.Report(counts: known), from: member, at: now)
        }
    }

    /// Forgets a member's reports: it is dead, has left, or began anew.
    func forget(_ member: String) {
        self.othersInFlight[member] = nil
        self.shareLimit()
        if self.coordinator?.forget(member) == true { self.loops.offerRoom() }
        var isChanged = false
        for index in self.backends.indices where self.judge(index, { $0.gone(member, now: $1) }) { isChanged = true }
        if isChanged { self.update() } else { self.scheduleNext() }
    }

    /// Lets picks among these backends use the cluster's counts, if the pool is shared.
    func coordinate(_ backends: [PickTable.Backend], now: Duration) {
        guard self.roster.isCoordinated, !self.isDormant else {
            self.formerCoordinator = nil
            return
        }
        guard self.coordinator == nil else {
            self.coordinator?.setBackends(backends)
            return
        }
        var coordinator = PoolCoordinator(node: self.surroundings.nodeName, backends: backends)
        if let (former, indices) = self.formerCoordinator {
            coordinator.takeOver(from: former, indices: indices, members: self.members, now: now)
        } else if !self.members.isEmpty {
            coordinator.setMembers(self.members)
        }
        self.formerCoordinator = nil
        self.coordinator = coordinator
    }

    /// A member has reported what it has in flight.
    func receive(_ report: WaterFilling.Report, from member: String, at time: Duration) {
        // Thousands of dormant pools get an empty report every two seconds, and only the first one changes anything.
        if self.isDormant, report.counts.isEmpty, !report.hasWork, self.othersInFlight[member] != nil { return }
        var counts = self.othersInFlight[member] ?? self.backends.map { _ in 0 }
        for count in report.counts where counts.indices.contains(count.backend) {
            counts[count.backend] = count.inFlight
        }
        self.othersInFlight[member] = counts
        if self.isUnused, report.hasWork { self.beginUse() }
        self.shareLimit()
        if self.coordinator?.receive(report, from: member, now: time) == true { self.loops.offerRoom() }
    }

    /// These members seem to have a fault of their own: their checks are not relied on.
    func distrust(_ members: Set<String>) {
        guard members != self.faultyMembers else { return }
        self.faultyMembers = members
        self.assignChecks()
    }

    /// A member has reported the result of its checks of a backend; returns whether the verdict changed.
    func receive(_ observation: ClusterVerdict.Observation, about backend: Int, from member: String) -> Bool {
        self.judge(backend) { $0.heard(from: member, observation, now: $1) }
    }

    /// What this node has in flight now, for the others.
    func publishLoad(at time: Duration) -> WaterFilling.Report {
        self.lookForFirstWork()
        guard !self.isDormant else { return WaterFilling.Report(counts: []) }
        self.publishLimit()
        if let published = self.coordinator?.publish(now: time) {
            if published.hasMoreRoom { self.loops.offerRoom() }
            return published.report
        }
        return WaterFilling.Report(
            counts: self.backends.indices.map { index in
                WaterFilling.Report.Count(backend: index, inFlight: self.table.inFlight(index))
            }
        )
    }

    /// Brings the shares of new work up to date; returns whether there is any.
    func refresh(at time: Duration) -> Bool {
        self.lookForFirstWork()
        self.coordinator?.rotateRanks(wallClockMilliseconds: WallClock.milliseconds)
        if self.coordinator?.refresh(now: time) == true { self.loops.offerRoom() }
        return self.coordinator?.isIdle == false
    }

    /// Looks at how exchanges ended since the last time, 250 ms ago.
    func reviewOutcomes() {
        guard self.roster.isCoordinated, !self.isDormant else { return }
        var isChanged = false
        for index in self.backends.indices where self.backends[index].reviewOutcomes() { isChanged = true }
        if isChanged { self.update() }
    }

    /// Whether another member had anything in flight when it last reported.
    var hasWorkElsewhere: Bool { self.othersInFlight.values.contains { $0.contains { $0 > 0 } } }

    /// What all members but this node have in flight at a backend, as they last reported.
    package func inFlightElsewhere(_ backend: Int) -> Int {
        self.othersInFlight.values.reduce(0) { $0 &+ ($1.indices.contains(backend) ? $1[backend] : 0) }
    }
}

// MARK: Pools without work

extension PoolSupervisor {
    /// Whether it has no coordinator and reports nothing to members, which take that for nothing in flight.
    ///
    /// Of thousands of Ingresses many seldom get a request. Limits have to be shared from the first request on.
    var isDormant: Bool { self.isUnused && !self.roster.hasLimits }

    private func lookForFirstWork() {
        if self.isUnused, self.backends.contains(where: \.hasUnreviewedWork) { self.beginUse() }
    }

    /// No member has had work for it for a while.
    func endUse() {
        guard !self.isUnused, self.shared.pool.origin != nil else { return }
        self.isUnused = true
        guard self.isDormant else { return }
        for index in self.backends.indices { self.backends[index].forgetOutcomes() }
        if self.coordinator.take() != nil { self.update() }
    }

    private func beginUse() {
        let wasDormant = self.isDormant
        self.isUnused = false
        guard wasDormant, self.roster.isCoordinated else { return }
        self.update()
        // The coordinator goes by this node's own counts until it has a report, which may take seconds for a quiet pool.
        for (member, counts) in self.othersInFlight {
            let known = counts.enumerated().map { WaterFilling.Report.Count(backend: $0, inFlight: $1) }
            self.receive(WaterFilling.Report(counts: known), from: member, at: self.now())
        }
    }
}

extension WaterFilling.Report {
    /// Whether requests come, or are in flight.
    var hasWork: Bool { self.arrivalRate ?? 0 > 0 || self.counts.contains { $0.inFlight > 0 } }
}

// MARK: The pool's own `max_connections`

/// It is shared among the cluster's members like a backend's.
extension PoolSupervisor {
    /// Works out this node's part of the limit again, from what members have reported.
    func shareLimit() {
        guard let slots = self.shared.slots, let max = self.shared.pool.maxConnections else { return }
        let limit = self.ownLimit.limit(
            max: max,
            others: self.othersInFlight.values.reduce(0) { $0 + $1.reduce(0, +) },
            nodes: Set(self.checkingMembers).union([self.surroundings.nodeName]).count,
            isKnown: !self.othersInFlight.isEmpty
        )
        if slots.setLimit(limit) { self.loops.offerRoom() }
    }

    /// The members are being sent what is in flight here now.
    func publishLimit() {
        guard let slots = self.shared.slots else { return }
        self.ownLimit.publish(slots.count)
        self.shareLimit()
    }
}
