import Gossip

/// Tracks the instances on this host, when each last reported, and which accept from shared sockets.
///
/// The table is built from gossip, so all instances agree apart from network delay.
package struct SameHostInstanceTable: Sendable {
    /// The number of report intervals after which a silent instance on this host is assumed hung, so that the others
    /// stop relying on it to accept connections.
    ///
    /// The failure detector may take seconds longer to declare it dead.
    private static let acceptTimeoutIntervals = 5
    /// The number of report intervals after which the readiness of a silent instance on this host is ignored.
    private static let readinessTimeoutIntervals = 10

    fileprivate struct Entry {
        var identity: MemberIdentity
        var metadata: MemberMetadata
        var isAlive: Bool
        /// Whether gossip reaches the instance only over TCP, so that its UDP load reports are expected to be missing.
        var isTCPOnly: Bool
        var lastReportAt: Duration
        /// Whether the instance reported that it accepts from shared sockets.
        var isAccepting = false

        /// The instance's priority for accepting from shared sockets, where lower wins: 0 if ready, 1 if not ready, 2
        /// if draining.
        var acceptPriority: Int { self.metadata.isDraining ? 2 : self.metadata.isReady ? 0 : 1 }
    }

    /// The expected interval between load reports from other instances on this host.
    ///
    /// It has a lower bound, since a busy process can be silent for longer than a very short gossip interval.
    private let reportInterval: Duration
    private var localInstance: Entry?
    private var otherInstancesByName: [String: Entry] = [:]

    /// Creates an empty table for instances that report every `reportInterval`.
    init(reportInterval: Duration) {
        self.reportInterval = max(reportInterval, .milliseconds(100))
    }

    /// How long after its last load report another instance on this host is still assumed to accept connections.
    var reportLifetime: Duration { self.reportInterval * Self.acceptTimeoutIntervals }

    // MARK: Reports

    mutating func apply(_ view: ClusterView, at time: Duration) {
        let localMember = view.members.first { $0.identity == view.localIdentity }
        var siblingsByName: [String: Entry] = [:]
        // To find the members on this host, compare IP addresses as well as host names, since two hosts may share a name by mistake.
        for member in view.liveMembers
        where member.metadata.host == localMember?.metadata.host && member.address.bytes == localMember?.address.bytes {
            let isLocal = member.identity == view.localIdentity
            let known = isLocal ? self.localInstance : self.otherInstancesByName[member.identity.name]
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
            if isLocal { self.localInstance = entry } else { siblingsByName[member.identity.name] = entry }
        }
        self.otherInstancesByName = siblingsByName
    }

    /// Records the accepted connection count of another instance on this host.
    ///
    /// 0 means that it accepts from no shared socket.
    mutating func receive(acceptCount: UInt32, from member: MemberIdentity, at time: Duration) {
        guard var entry = self.otherInstancesByName[member.name], entry.identity == member else { return }
        entry.receive(acceptCount: acceptCount, at: time)
        self.otherInstancesByName[member.name] = entry
    }

    /// Records the count of accepted connections that this node reports.
    mutating func recordLocalAcceptCount(_ accepted: UInt32, at time: Duration) {
        self.localInstance?.receive(acceptCount: accepted, at: time)
    }

    // MARK: Results

    /// Whether this node accepts connections from shared sockets.
    ///
    /// Ready instances accept. The others stand by as long as there is a ready one.
    func acceptRole(at time: Duration) -> SharedSocketAcceptState.Role {
        guard let local = self.localInstance, local.isAccepting else { return .alone }
        let fresh = self.otherInstancesByName.values.filter {
            $0.isAccepting && time - $0.lastReportAt <= self.reportLifetime
        }
        guard !fresh.isEmpty else { return .alone }
        return fresh.allSatisfy { local.acceptPriority <= $0.acceptPriority } ? .accepting : .standby
    }

    /// Returns the other Apus instances on this host, sorted by name.
    package func otherInstances(at time: Duration) -> [SameHostInstance] {
        self.otherInstancesByName.values.sorted { $0.identity < $1.identity }.map { entry in
            SameHostInstance(
                name: entry.identity.name,
                isReady: entry.metadata.isReady,
                isDraining: entry.metadata.isDraining,
                isAlive: entry.isAlive,
                timeSinceLastReport: max(.zero, time - entry.lastReportAt),
                isReportOverdue: !entry.isTCPOnly && self.isStale(entry, at: time)
            )
        }
    }

    private func isStale(_ entry: Entry, at time: Duration) -> Bool {
        time - entry.lastReportAt > self.reportInterval * Self.readinessTimeoutIntervals
    }
}

extension SameHostInstanceTable.Entry {
    fileprivate mutating func receive(acceptCount: UInt32, at time: Duration) {
        self.lastReportAt = time
        self.isAccepting = acceptCount != 0
    }
}
