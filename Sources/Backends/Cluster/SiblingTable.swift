import Gossip

/// Tracks the instances on this host, when each last reported, and which accept from shared sockets.
///
/// The table is built from gossip, so all instances agree apart from network delay.
package struct SiblingTable: Sendable {
    /// After this many intervals without a report, an instance is assumed hung and no connections are left to it.
    ///
    /// The failure detector may take seconds longer to declare it dead.
    private static let acceptTimeoutIntervals = 5
    /// After this many intervals without a report, an instance's readiness is ignored.
    private static let readinessTimeoutIntervals = 10

    fileprivate struct Entry {
        var identity: MemberIdentity
        var metadata: MemberMetadata
        var isAlive: Bool
        /// Whether the instance is unreachable over UDP, so missing reports are expected.
        var isTCPOnly: Bool
        var lastReportAt: Duration
        /// Whether the instance reported that it accepts from shared sockets.
        var isAccepting = false

        /// The accept priority: ready instances first, then unready ones, then draining ones.
        var acceptPriority: Int { self.metadata.isDraining ? 2 : self.metadata.isReady ? 0 : 1 }
    }

    /// The assumed interval between reports.
    ///
    /// It has a lower bound, since a busy process can be silent for longer than a very short gossip interval.
    private let reportInterval: Duration
    private var local: Entry?
    private var siblingsByName: [String: Entry] = [:]

    /// Creates an empty table for instances that report every `interval`.
    init(reportInterval: Duration) {
        self.reportInterval = max(reportInterval, .milliseconds(100))
    }

    /// How long after its last report an instance is assumed to be accepting.
    var reportLifetime: Duration { self.reportInterval * Self.acceptTimeoutIntervals }

    // MARK: Reports

    mutating func apply(_ view: ClusterView, at time: Duration) {
        let mine = view.members.first { $0.identity == view.local }
        var siblingsByName: [String: Entry] = [:]
        // Compare addresses too: two hosts may share a host name by mistake, but not an address.
        for member in view.liveMembers
        where member.metadata.host == mine?.metadata.host && member.address.bytes == mine?.address.bytes {
            let isLocal = member.identity == view.local
            let known = isLocal ? self.local : self.siblingsByName[member.identity.name]
            var entry =
                known.flatMap { $0.identity == member.identity ? $0 : nil }
                ?? Entry(
                    identity: member.identity,
                    metadata: member.metadata,
                    isAlive: true,
                    isTCPOnly: false,
                    lastReportAt: time
                )
            entry.metadata = member.metadata
            entry.isAlive = member.state == .alive
            entry.isTCPOnly = member.isTCPOnly
            if isLocal { self.local = entry } else { siblingsByName[member.identity.name] = entry }
        }
        self.siblingsByName = siblingsByName
    }

    /// Records a sibling's count of accepted connections.
    ///
    /// 0 means that it accepts from no shared socket.
    mutating func receive(_ accepted: UInt32, from member: MemberIdentity, at time: Duration) {
        guard var entry = self.siblingsByName[member.name], entry.identity == member else { return }
        entry.receive(accepted, at: time)
        self.siblingsByName[member.name] = entry
    }

    /// Records the count of accepted connections that this node reports.
    mutating func recordLocalAcceptCount(_ accepted: UInt32, at time: Duration) {
        self.local?.receive(accepted, at: time)
    }

    // MARK: Results

    /// Whether this node accepts connections from shared sockets.
    ///
    /// Ready instances accept. The others stand by as long as there is a ready one.
    func acceptRole(at time: Duration) -> SharedAcceptState.Role {
        guard let local = self.local, local.isAccepting else { return .alone }
        let fresh = self.siblingsByName.values.filter {
            $0.isAccepting && time - $0.lastReportAt <= self.reportLifetime
        }
        guard !fresh.isEmpty else { return .alone }
        return fresh.allSatisfy { local.acceptPriority <= $0.acceptPriority } ? .accepting : .standby
    }

    /// Returns the other instances, sorted by name.
    package func siblings(at time: Duration) -> [Sibling] {
        self.siblingsByName.values.sorted { $0.identity < $1.identity }.map { entry in
            Sibling(
                name: entry.identity.name,
                isReady: entry.metadata.isReady,
                isDraining: entry.metadata.isDraining,
                isAlive: entry.isAlive,
                age: max(.zero, time - entry.lastReportAt),
                isStale: !entry.isTCPOnly && self.isStale(entry, at: time)
            )
        }
    }

    private func isStale(_ entry: Entry, at time: Duration) -> Bool {
        time - entry.lastReportAt > self.reportInterval * Self.readinessTimeoutIntervals
    }
}

extension SiblingTable.Entry {
    fileprivate mutating func receive(_ accepted: UInt32, at time: Duration) {
        self.lastReportAt = time
        self.isAccepting = accepted != 0
    }
}
