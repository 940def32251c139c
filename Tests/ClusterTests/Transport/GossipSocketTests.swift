import Glibc
import NIOCore
import NIOPosix
import TestTraits
import Testing

@testable import Cluster

@Suite("The gossip socket", .gossip, .timeLimit(.minutes(1)))
struct GossipSocketTests {
    private final class Ignoring: ChannelInboundHandler {
        typealias InboundIn = AddressedEnvelope<ByteBuffer>
    }

    @Test("a datagram that the kernel rejects affects no other in its batch", arguments: 0..<3)
    func batch(rejected: Int) async throws {
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let receivers = [try await RecordingUDPRelay.open(), try await RecordingUDPRelay.open()]
        let socket = try GossipSocket(binding: SocketAddress(ipAddress: "127.0.0.1", port: 0))
        try await socket.startReading(on: loop) { Ignoring() }.get()
        var datagrams: [GossipSocket.Datagram] = [([1], receivers[0].address), ([2, 2, 2], receivers[1].address)]
        // Port 0 is not a valid destination.
        datagrams.insert(([3, 3], try SocketAddress(ipAddress: "127.0.0.1", port: 0)), at: rejected)
        let errors = try await loop.submit { [datagrams] in socket.send(datagrams) }.get()
        #expect(errors == (0..<3).map { $0 == rejected ? EINVAL : 0 })
        #expect(try await receivers[0].received.until { !$0.isEmpty } == [[1]])
        #expect(try await receivers[1].received.until { !$0.isEmpty } == [[2, 2, 2]])
        try await loop.submit { socket.close() }.get()
        for receiver in receivers { try await receiver.close() }
    }
}
