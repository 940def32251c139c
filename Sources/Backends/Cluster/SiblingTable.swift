import Gossip

/// What is known of the instances of this host: who they are, when each was heard last, who accepts from shared sockets.
///
/// It is made of what the cluster reports, so each instance has the same table but for the time that packets take.
package struct SiblingTable: Sendable {
    /// After this many intervals without a report an instance is taken to hang: nobody leaves connections to it, though members
    /// that are asked about it may take seconds to give it up.
    private static let intervalsToPart = 5
    /// After this many intervals without a report its readiness counts for nothing.
    private static let intervalsToReadiness = 10

    fileprivate struct Entry {
        var identity: MemberIdentity
        var facts: NodeFacts
        var isAlive: Bool
        /// Whether no packet reaches it, so that its silence says nothing.
        var isTCPOnly: Bool
        var heardAt: Duration
        /// Whether it said that it accepts from shared sockets.
        var accepts = false

        /// The order in which instances take connections: first ready ones, then those that are not, last those that drain.
        var rank: Int { self.facts.isDraining ? 2 : self.facts.isReady ? 0 : 1 }
    }

    /// The shortest time between two reports of an instance that is assumed: an interval that is set very short says nothing of
    /// how long a busy process may be silent.
    private let interval: Duration
    private var own: Entry?
    private var others: [String: Entry] = [:]

    /// A table without instances.
    ///
    /// `interval`: The time between two reports of an instance.
    init(interval: Duration) {
        self.interval = max(interval, .milliseconds(100))
    }

    /// How long an instance without new reports counts as one that accepts.
    var wordLasts: Duration { self.interval * Self.intervalsToPart }

    // MARK: Reports

    mutating func apply(_ view: ClusterView, at time: Duration) {
        let mine = view.members.first { $0.identity == view.own }
        var others: [String: Entry] = [:]
        // Two hosts may have one name by mistake, but not one address too.
        for member in view.living
        where member.facts.host == mine?.facts.host && member.address.bytes == mine?.address.bytes {
            let isOwn = member.identity == view.own
            let known = isOwn ? self.own : self.others[member.identity.name]
            var entry =
                known.flatMap { $0.identity == member.identity ? $0 : nil }
                ?? Entry(
                    identity: member.identity,
                    facts: member.facts,
                    isAlive: true,
                    isTCPOnly: false,
                    heardAt: time
                )
            entry.facts = member.facts
            entry.isAlive = member.state == .alive
            entry.isTCPOnly = member.isTCPOnly
            if isOwn { self.own = entry } else { others[member.identity.name] = entry }
        }
        self.others = others
    }

    /// An instance has reported how many connections it accepted; 0 for one that accepts from no shared socket.
    mutating func hear(_ accepted: UInt32, from member: MemberIdentity, at time: Duration) {
        guard var entry = self.others[member.name], entry.identity == member else { return }
        entry.receive(accepted, at: time)
        self.others[member.name] = entry
    }

    /// This node reports to the others how many connections it accepted, by the same number.
    mutating func report(_ accepted: UInt32, at time: Duration) {
        self.own?.receive(accepted, at: time)
    }

    // MARK: Results

    /// Whether this node takes connections from shared sockets.
    ///
    /// Instances that are ready do; the others leave connections to them, as long as there are any.
    func part(at time: Duration) -> SharedAccepting.Part {
        guard let own = self.own, own.accepts else { return .alone }
        let fresh = self.others.values.filter { $0.accepts && time - $0.heardAt <= self.wordLasts }
        guard !fresh.isEmpty else { return .alone }
        return fresh.allSatisfy { own.rank <= $0.rank } ? .takes : .leaves
    }

    /// The other instances by name.
    package func siblings(at time: Duration) -> [Sibling] {
        self.others.values.sorted { $0.identity < $1.identity }.map { entry in
            Sibling(
                name: entry.identity.name,
                isReady: entry.facts.isReady,
                isDraining: entry.facts.isDraining,
                isAlive: entry.isAlive,
                age: max(.zero, time - entry.heardAt),
                isStale: !entry.isTCPOnly && self.isStale(entry, at: time)
            )
        }
    }

    private func isStale(_ entry: Entry, at time: Duration) -> Bool {
        time - entry.heardAt > self.interval * Self.intervalsToReadiness
    }
}

extension SiblingTable.Entry {
    fileprivate mutating func receive(_ accepted: UInt32, at time: Duration) {
        self.heardAt = time
        self.accepts = accepted != 0
    }
}
