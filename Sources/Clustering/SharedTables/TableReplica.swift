package import Base
import Synchronization

/// The network, clock and scheduling that a ``TableReplica`` uses.
package protocol TableReplicaEnvironment: Sendable {
    var localName: String { get }
    /// The sorted names of the other live members that replicate tables.
    var peerNames: [String] { get }
    /// The wall-clock time in milliseconds since 1970.
    var now: UInt64 { get }
    /// A monotonic time, for deadlines.
    var uptime: Duration { get }

    /// Sends a request, and returns the responses of the members that responded in time.
    func sendRequest<Response: BinaryPackable & Sendable>(
        _ kind: ReplicationRequestKind,
        _ request: some BinaryPackable & Sendable,
        to members: [String]
    )
        async -> [String: Response]
    /// Schedules ``SharedTablePersister/save(compacting:now:)`` without waiting for it.
    func requestSave()
    func sleep(for duration: Duration) async throws
}

/// One member's side of the replication protocol for a shared table.
package final class TableReplica: Sendable {
    /// How long to wait for members to save a table change to disk; short enough to respond before an admin client times out.
    private static let peerDiskWriteTimeout = Duration.milliseconds(2_500)
    /// The clock difference in milliseconds up to which two clocks count as equal.
    private static let maxClockSkewMilliseconds: UInt64 = 5_000
    private static let maxPullsPerRound = 3

    private struct State {
        var cursors: [String: SharedTableCursor] = [:]
        /// The time in Unix milliseconds up to which expired entries may have been deleted.
        ///
        /// It is the highest wall-clock reading so far, and is reset when the clock is found to have been set back.
        var purgedUpTo: UInt64 = 0
        var isStarting = true
        var isInitialSyncRunning: Bool = false
    }

    package let persister: SharedTablePersister
    private let environment: any TableReplicaEnvironment
    private let state = Mutex(State())

    package init(_ store: SharedTablePersister, environment: any TableReplicaEnvironment) {
        (self.persister, self.environment) = (store, environment)
    }

    private var table: SharedTable { persister.table }

    /// Returns the wall-clock time, and restarts replication from the beginning if the clock was set back.
    ///
    /// While the clock was ahead, entries may have been deleted too early, so they must be fetched from the other
    /// members again.
    private func readClockAndResyncIfSetBack() -> UInt64 {
        state.withLock { state in
            let now = environment.now
            if now + Self.maxClockSkewMilliseconds < state.purgedUpTo { (state.cursors, state.purgedUpTo) = ([:], now) }
            state.purgedUpTo = max(state.purgedUpTo, now)
            return now
        }
    }

    /// Deletes expired entries, and returns whether there were any.
    package func removeExpired() -> Bool { table.removeExpired(now: readClockAndResyncIfSetBack()) }

    // MARK: Requests from members

    package func handlePush(_ page: SharedTablePage) -> ReplicaDiskWriteStatus {
        let now = readClockAndResyncIfSetBack()
        table.merge(page.records, now: now)
        guard page.requestsImmediateDiskWrite else { return ReplicaDiskWriteStatus() }
        let receipt = persister.diskWriteStatus(for: page.records, now: now)
        if receipt.isWritePending { environment.requestSave() }
        return receipt
    }

    package func handlePull(_ cursor: SharedTableCursor) -> SharedTablePage {
        let isStarting = state.withLock { $0.isStarting }
        var page = table.page(after: cursor)
        (page.wallMilliseconds, page.isSenderInInitialSync) = (environment.now, isStarting)
        return page
    }

    // MARK: Writing

    /// Returns the entries that the reachable members hold for a key, so that a new entry can supersede all of them.
    package func fetchEntriesFromPeers(for key: SharedTableKey) async -> [SharedTableEntry] {
        let pages: [String: SharedTablePage] = await environment.sendRequest(.lookup, key, to: environment.peerNames)
        return pages.values.flatMap { $0.records.map(\.entry) }
    }

    /// Pushes one page of unsent local changes to all members.
    package func pushLocalChanges() async {
        let page = SharedTablePage(table.takeUnsentRecords())
        guard !page.records.isEmpty else { return }
        let _: [String: EmptyPayload] = await environment.sendRequest(.push, page, to: environment.peerNames)
    }

    /// Pushes local changes, has every member save them at once, and waits a bounded time for the writes.
    ///
    /// - Parameters:
    ///   - records: Records that the local table already contains.
    ///   - waitsForAllMembers: Whether to wait for the other members' disks even if the local write succeeds.
    /// - Returns: The receipts of this member and of the members that responded.
    package func replicateAndSave(_ records: [SharedTableRecord], waitsForAllMembers: Bool) async
        -> (local: ReplicaDiskWriteStatus, members: [String: ReplicaDiskWriteStatus])
    {
        var page = SharedTablePage(records)
        page.requestsImmediateDiskWrite = true
        environment.requestSave()
        let deadline = environment.uptime + Self.peerDiskWriteTimeout
        var members: [String: ReplicaDiskWriteStatus] = await environment.sendRequest(
            .push,
            page,
            to: environment.peerNames
        )
        var delay = Duration.milliseconds(2)
        while true {
            let local = persister.diskWriteStatus(for: records, now: environment.now)
            let awaited =
                waitsForAllMembers || local.error != nil ? members.filter(\.value.isWritePending).keys.sorted() : []
            // Request another save if the records are still not on disk, since they may have changed after the last
            // save.
            if local.isWritePending { environment.requestSave() }
            guard local.isWritePending || !awaited.isEmpty, environment.uptime < deadline,
                (try? await environment.sleep(for: delay)) != nil
            else { return (local, members) }
            delay = min(delay * 2, .milliseconds(200))
            // Poll for write confirmations by resending the records. This is idempotent, and also covers a member that
            // has restarted since.
            let receipts: [String: ReplicaDiskWriteStatus] = await environment.sendRequest(.push, page, to: awaited)
            members.merge(receipts) { $1 }
        }
    }

    // MARK: Pulling

    /// The other members in name order, starting after this node and wrapping around.
    private var peersInRingOrder: [String] {
        let (peers, name) = (environment.peerNames, environment.localName)
        return peers.filter { $0 > name } + peers.filter { $0 < name }
    }

    /// Copies all entries of these members, and returns whether they all responded.
    ///
    /// A clock that is ahead expires entries early, so other members are queried too if all of these have such a clock.
    package func copy(from members: [String]) async -> Bool {
        state.withLock { $0.isInitialSyncRunning = true }
        defer { state.withLock { $0.isInitialSyncRunning = false } }
        var mayLackEntries: Bool = !members.isEmpty
        for member in members {
            guard let page = await pullChanges(fromMember: member, isInitialSync: true) else { return false }
            mayLackEntries = mayLackEntries && isSenderClockAhead(page)
        }
        for member in peersInRingOrder where mayLackEntries && !members.contains(member) {
            guard let page = await pullChanges(fromMember: member, isInitialSync: true) else { continue }
            mayLackEntries = page.isSenderInInitialSync || isSenderClockAhead(page)
        }
        return true
    }

    /// Tells the members that pull from this replica that its initial sync has ended.
    package func finishStartup() { state.withLock { $0.isStarting = false } }

    /// Pulls table changes from the next responding member in name order, so that every entry eventually reaches all members.
    ///
    /// The following member is queried too if that one may lack entries: a clock that is ahead expires them early.
    package func pullChangesFromNextPeer() async {
        let ring = peersInRingOrder
        state.withLock { state in state.cursors = state.cursors.filter { ring.contains($0.key) } }
        for member in ring.prefix(Self.maxPullsPerRound) {
            if let page = await pullChanges(fromMember: member), !isSenderClockAhead(page) { return }
        }
    }

    private func isSenderClockAhead(_ page: SharedTablePage) -> Bool {
        page.wallMilliseconds > environment.now + Self.maxClockSkewMilliseconds
    }

    /// Merges all of a member's changes, and returns the last page, or nil if the member stops responding.
    private func pullChanges(fromMember member: String, isInitialSync: Bool = false) async -> SharedTablePage? {
        while !Task.isCancelled {
            // These tables can fill hundreds of pages, and two concurrent pulls would each fetch all of them.
            let isLarge: Bool = table.holdsPlacements || table.isDurable
            if isLarge, !isInitialSync, state.withLock({ $0.isInitialSyncRunning }) { return nil }
            let now = readClockAndResyncIfSetBack()
            let cursor = state.withLock { $0.cursors[member] }
            let pages: [String: SharedTablePage] = await environment.sendRequest(.pull, cursor ?? .init(), to: [member])
            guard let page = pages[member] else { return nil }
            table.merge(page.records, now: now)
            state.withLock { if $0.cursors[member] == cursor { $0.cursors[member] = page.cursor } }
            if !page.hasMore { return page }
        }
        return nil
    }
}
