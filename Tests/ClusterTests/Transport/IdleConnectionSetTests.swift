import Base
import NIOCore
import Testing

@testable import Cluster

@Suite("Idle connections")
struct IdleConnectionSetTests {
    private final class Connection: IdleConnection {
        var isClosed = false

        func close() { self.isClosed = true }
    }

    @Test("a connection is closed when its time is over, unless it is in use again")
    func expiry() {
        let set = IdleConnectionSet { _ in true }
        let (idle, busy) = (Connection(), Connection())
        #expect(set.add(idle, seconds: 3) && set.add(busy, seconds: 3))
        set.remove(busy)
        for _ in 0..<2 { set.tick() }
        #expect(!idle.isClosed)
        set.tick()
        #expect(idle.isClosed && !busy.isClosed && set.count == 0)
    }

    @Test("the limit rejects new connections and keeps the others")
    func limit() {
        let set = IdleConnectionSet { _ in true }
        let connections = (0..<2 * IdleConnectionSet.maxCount).map { _ in Connection() }
        let kept = connections.count { set.add($0, seconds: 9) }
        #expect(1...IdleConnectionSet.maxCount ~= kept && set.count == kept)
        #expect(!connections.contains { $0.isClosed })
    }

    @Test("no connection stays idle while descriptors are short")
    func shortage() {
        var isShort = true
        let set = IdleConnectionSet { $0 != .idle || !isShort }
        let connection = Connection()
        #expect(set.add(connection, seconds: 9))
        set.tick()
        #expect(connection.isClosed && !set.add(Connection(), seconds: 9))
        isShort = false
        set.tick()
        #expect(set.add(Connection(), seconds: 9))
    }

    @Test("a new connection takes the descriptors of idle ones only if it needs them")
    func room() throws {
        let connection = Connection()
        var hasRoom = { true }
        let set = IdleConnectionSet { _ in hasRoom() }
        #expect(set.add(connection, seconds: 9))
        try set.makeRoomForConnection()
        #expect(!connection.isClosed)
        hasRoom = { connection.isClosed }
        try set.makeRoomForConnection()
        #expect(connection.isClosed)
        hasRoom = { false }
        #expect(throws: IOError.self) { try set.makeRoomForConnection() }
    }
}
