import ApusConfiguration
import Base
import Cryptography
import EventLoops
import Glibc
import Multiplexing
import NIOCore
import TestTraits
import Testing

@testable import Proxy

@Suite("Kernel packet steering among the sockets of an HTTP/3 port", .sockets)
struct QUICSocketsTests {
    private let sockets: QUICSockets
    private let key = QUICKeys(SymmetricKey(data: [1])).current

    init() throws {
        let reserved = try DatagramSocket.reservePort(.ip("127.0.0.1", port: 0))
        reserved.close()
        self.sockets = try QUICSockets.open(reserved.localAddress, count: 4)
    }

    /// Sends a datagram from a new port, and returns the slot that receives it.
    private func slot(of datagram: [UInt8]) throws -> Int? {
        let client = try DatagramSocket.connect(to: self.sockets.address)
        defer { close(client) }
        try #require(send(client, datagram, datagram.count, 0) == datagram.count)
        var waiting = self.sockets.descriptors.map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
        try #require(poll(&waiting, nfds_t(waiting.count), 60_000) == 1)
        let slot = waiting.firstIndex { $0.revents != 0 }
        if let slot { _ = recv(waiting[slot].fd, nil, 0, 0) }
        return slot
    }

    private func long(_ id: [UInt8]) -> [UInt8] { [0xC0, 0, 0, 0, 1, UInt8(id.count)] + id + [0, 0] }

    @Test("a packet goes to the slot in its connection ID, even if that slot is not accepting")
    func issuedIDs() throws {
        #expect(
            !self.sockets.updateConnectionSteering(
                forSockets: Array(self.sockets.claimSocketIndices(maxCount: 4).prefix(1)),
                accepting: true
            )
            .steeringAttachFailed
        )
        for slot in 0..<4 {
            let id = self.key.makeConnectionID(
                QUICSocketGroupID(.node("a"), addressHash: "", port: 1),
                socketIndex: slot
            )
            .withBytes {
                Array($0)
            }
            #expect(try [self.slot(of: [0x40] + id + [0]), self.slot(of: self.long(id))] == [slot, slot])
        }
    }

    @Test("all packets of a new connection go to the same accepting slot", arguments: [8, 20])
    func newConnections(length: Int) throws {
        _ = self.sockets.claimSocketIndices(maxCount: 4)
        _ = self.sockets.updateConnectionSteering(forSockets: [1, 3], accepting: true)
        var slots: Set<Int?> = []
        for number: UInt8 in 0..<20 {
            let packet = self.long((0..<length).map { number &+ UInt8($0) })
            let slot = try self.slot(of: packet)
            #expect(try self.slot(of: packet) == slot)
            slots.insert(slot)
        }
        #expect(slots == [1, 3])
    }

    @Test("a port in use by another process is not shared")
    func takenPort() {
        #expect(throws: ListeningSocket.Failure.self) { try QUICSockets.open(self.sockets.address, count: 1) }
    }
}
