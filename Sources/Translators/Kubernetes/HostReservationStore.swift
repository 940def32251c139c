import Base
import FoundationEssentials
import Synchronization

/// Keeps a node's host reservations across restarts, and in agreement with those of the other members.
///
/// The Ingresses do not show which namespace had a host before one was recreated. The member that has run longest has
/// seen most of that history, so the others adopt its reservations.
final class HostReservationStore: Sendable {
    typealias Reservations = [String: HostReservation]

    /// A response to a member's query, and the content of the file.
    private struct Snapshot: Codable {
        /// When the node started, in Unix milliseconds.
        var startTime: Int
        var hosts: Reservations

        private enum CodingKeys: String, CodingKey {
            case hosts
            case startTime = "started_ms"
        }
    }

    private struct State {
        /// The reservations in use; nil before the first translation.
        var current: Reservations?
        /// The reservations that the translator has yet to adopt.
        var received: Reservations?
        var saved: Reservations = [:]
    }

    /// The most hosts in a snapshot; contested hosts come first.
    private static let maxHosts: Int = 2_048

    private let file: StateFile
    private let startTime: Int
    private let state: Mutex<State> = Mutex(State())

    init(path: String, startTime: Int = Int(WallClock.unixMilliseconds)) {
        file = StateFile(path: path, maxSize: 4 << 20, ifUnreadable: .moveAside)
        self.startTime = startTime
    }

    /// Records the reservations that the node uses.
    func publish(_ reservations: Reservations) { state.withLock { $0.current = reservations } }

    /// Returns the reservations that were loaded or received since the last call.
    func takeReceived() -> Reservations? { state.withLock { $0.received.take() } }

    /// The response to a member's query, or nil before the first translation.
    ///
    /// A node that is not in sync with the API server ranks last, so that only starting nodes follow it.
    func response(isInSync: Bool) -> [UInt8]? {
        state.withLock { $0.current }.flatMap { Self.encode($0, startTime: isInSync ? startTime : .max) }
    }

    func load(isReadOnly: Bool = false) async {
        let hosts: Reservations? = try? await BlockingQueue.stateDirectory.run { [file] in
            guard case .loaded(let snapshot) = file.load(isReadOnly: isReadOnly, Self.decode) else { return nil }
            return snapshot.hosts
        }
        state.withLock { ($0.received, $0.saved) = ($0.received ?? hosts, hosts ?? [:]) }
    }

    /// Saves the reservations of contested hosts if they have changed.
    func save(reportingTo problems: StateFileProblems) async {
        let (current, saved): (Reservations?, Reservations) = state.withLock { ($0.current, $0.saved) }
        guard let contested = current?.filter({ $1.newestRejectedTime != nil }) else { return }
        guard contested != saved else { return problems.record(nil, for: file.path) }
        guard let bytes = Self.encode(contested, startTime: startTime) else { return }
        try? await BlockingQueue.stateDirectory.run { [self] in
            let error: String? = file.replace(with: bytes)
            if error == nil { state.withLock { $0.saved = contested } }
            problems.record(error, for: file.path)
        }
    }

    /// Receives the reservations of the member that has run longest, unless that is this node.
    ///
    /// `responses` are by member name. Returns whether any of them was usable.
    @discardableResult
    func receive(_ responses: [String: [UInt8]], ownName: String) -> Bool {
        let snapshots: [String: Snapshot] = responses.compactMapValues(Self.decode)
        guard let senior = snapshots.min(by: { ($0.value.startTime, $0.key) < ($1.value.startTime, $1.key) }) else {
            return false
        }
        state.withLock { state in
            guard state.current == nil || (senior.value.startTime, senior.key) < (startTime, ownName) else { return }
            state.received = senior.value.hosts
        }
        return true
    }

    private static func encode(_ reservations: Reservations, startTime: Int) -> [UInt8]? {
        var hosts: Reservations = reservations
        if hosts.count > Self.maxHosts {
            func rank(_ entry: Reservations.Element) -> (Int, String) {
                (entry.value.newestRejectedTime == nil ? 1 : 0, entry.key)
            }
            let first: [Reservations.Element] = Array(hosts.sorted { rank($0) < rank($1) }.prefix(Self.maxHosts))
            hosts = Dictionary(uniqueKeysWithValues: first.map { ($0.key, $0.value) })
        }
        return (try? JSONEncoder().encode(Snapshot(startTime: startTime, hosts: hosts))).map(Array.init)
    }

    private static func decode(_ bytes: [UInt8]) -> Snapshot? {
        try? JSONDecoder().decode(Snapshot.self, from: Data(bytes))
    }
}
