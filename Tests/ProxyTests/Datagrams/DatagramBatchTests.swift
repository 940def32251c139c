import Glibc
import NIOCore
import TestTraits
import Testing

@testable import EventLoops
@testable import Proxy

@Suite(.sockets, .timeLimit(.minutes(3))) struct DatagramBatchTests {
    @Test func segments_sent_individually_are_not_resent_to_another_backend() throws {
        let (client, gone, backend) = (try UDPSocketPair(), try UDPSocketPair(), try UDPSocketPair())
        let sent = (0..<1_000).map { UInt8($0 % 251) }
        #expect(send(client.outlet, sent, sent.count, 0) == sent.count)
        client.wait()
        let batch = DatagramBatch()
        guard case .datagrams(let slots) = batch.receiveRequests(from: client.inlet), slots.count == 1 else {
            Issue.record("the datagram did not come")
            return
        }
        #expect(DatagramSocket.tryStopReceiving(gone.inlet))
        // Too many segments for one call. Each is refused, which is reported on the next send.
        #expect(
            batch.forwardReturningErrno(
                slot: 0,
                ReceivedDatagramSizes(byteCount: 1_000, segmentSize: 1),
                to: gone.outlet
            ) != ECONNREFUSED
        )
        // A later send from the slot includes all of its data.
        #expect(
            batch.forwardReturningErrno(
                slot: 0,
                ReceivedDatagramSizes(byteCount: 1_000, segmentSize: 500),
                to: backend.outlet
            ) == 0
        )
        #expect(backend.next() + backend.next() == sent)
    }
}

/// A receiving socket on an ephemeral port, and a socket connected to it.
private final class UDPSocketPair {
    let inlet: CInt
    let outlet: CInt

    init() throws {
        let inlet = socket(AF_INET, CInt(SOCK_DGRAM.rawValue), 0)
        let any = try SocketAddress(ipAddress: "127.0.0.1", port: 0)
        try #require(any.withSockAddr { bind(inlet, $0, socklen_t($1)) } == 0)
        let address = try #require(ListeningSocket.boundAddress(of: inlet))
        self.inlet = inlet
        self.outlet = try DatagramSocket.connect(to: address)
    }

    deinit {
        close(self.inlet)
        close(self.outlet)
    }

    /// Waits until a datagram is there.
    func wait() {
        var event = pollfd(fd: self.inlet, events: Int16(POLLIN), revents: 0)
        let count = poll(&event, 1, 20_000)
        #expect(count == 1)
    }

    /// The next datagram.
    func next() -> [UInt8] {
        self.wait()
        var bytes = [UInt8](repeating: 0, count: 2_000)
        let count = recv(self.inlet, &bytes, bytes.count, CInt(MSG_DONTWAIT))
        return Array(bytes.prefix(max(0, count)))
    }
}
