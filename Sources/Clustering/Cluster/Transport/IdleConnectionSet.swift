import Base
import Glibc
import NIOCore

/// A connection between members that may wait for the next query.
protocol IdleConnection: AnyObject {
    func close()
}

/// Limits the number and the lifetime of a node's idle connections to and from members.
///
/// At the limit, a connection is closed after its query. Evicting an older one instead would leave none to reuse when
/// queries go to all members in turn. Confined to its event loop.
final class IdleConnectionSet {
    static let maxCount: Int = 512
    /// How long an outgoing connection stays idle; NAT gateways and firewalls usually allow several minutes.
    static let outboundSeconds: Int = 90
    /// How long an incoming connection stays idle, which is longer so that the member closes first.
    static let inboundSeconds: Int = outboundSeconds + 5

    private var entries: [ObjectIdentifier: (connection: any IdleConnection, expiry: Int)] = [:]
    private var ticks: Int = 0
    private var lacksDescriptors: Bool = false
    private let hasRoom: (DescriptorBudget.Use) -> Bool

    init(hasRoom: @escaping (DescriptorBudget.Use) -> Bool = DescriptorBudget.hasRoom) { self.hasRoom = hasRoom }

    var count: Int { self.entries.count }

    /// Adds a connection, or returns false if the caller must close it.
    func add(_ connection: any IdleConnection, seconds: Int) -> Bool {
        let limit: Int = min(Self.maxCount, DescriptorBudget.ceiling(for: .traffic) / 64)
        guard !self.lacksDescriptors, self.count < limit else { return false }
        self.entries[ObjectIdentifier(connection)] = (connection, self.ticks + seconds)
        return true
    }

    func remove(_ connection: any IdleConnection) { self.entries[ObjectIdentifier(connection)] = nil }

    /// Closes the connections that have expired, or all if descriptors are short; to be called every second.
    func tick() {
        self.ticks += 1
        if self.count > 0 || self.lacksDescriptors { self.lacksDescriptors = !self.hasRoom(.idle) }
        for (connection, expiry) in self.entries.values where self.lacksDescriptors || expiry <= self.ticks {
            self.remove(connection)
            connection.close()
        }
    }

    func closeAll() {
        for (connection, _) in exchange(&self.entries, with: [:]).values { connection.close() }
    }

    /// Closes the idle connections if a new connection needs their descriptors, and throws if it still has none.
    func makeRoomForConnection() throws(IOError) {
        guard !self.hasRoom(.control) else { return }
        self.lacksDescriptors = true
        self.closeAll()
        guard self.hasRoom(.control) else { throw IOError(errnoCode: EMFILE, reason: "socket") }
    }
}
