import Glibc
import NIOCore
import TestTraits
import Testing

@testable import EventLoops

/// Kernel buffers under a memory limit.
@Suite(.sockets, .timeLimit(.minutes(3))) struct SocketBufferCapTests {
    private static func size(_ direction: SocketBufferCap.Direction, of socket: CInt) -> Int {
        var (value, length) = (CInt(0), socklen_t(MemoryLayout<CInt>.size))
        #expect(getsockopt(socket, SOL_SOCKET, direction.option, &value, &length) == 0)
        return Int(value)
    }

    /// Runs a test with a socket whose buffer has 400,000 bytes.
    private func withSocket(_ direction: SocketBufferCap.Direction, _ body: (CInt) -> Void) {
        let descriptor = socket(AF_INET, CInt(SOCK_STREAM.rawValue) | CInt(SOCK_CLOEXEC.rawValue), 0)
        defer { close(descriptor) }
        var half: CInt = 200_000
        #expect(setsockopt(descriptor, SOL_SOCKET, direction.option, &half, socklen_t(MemoryLayout<CInt>.size)) == 0)
        body(descriptor)
    }

    @Test(arguments: [nil, 64 << 20] as [Int?], [true, false])
    func a_buffer_is_left_alone_while_there_is_room(room: Int?, isSending: Bool) {
        let direction: SocketBufferCap.Direction = isSending ? .send : .receive
        withSocket(direction) { socket in
            let budget = SocketBufferBudget()
            var cap = SocketBufferCap()
            budget.renew(bytes: room)
            for _ in 0..<1_000 { cap.check(socket, direction, against: budget) }
            #expect(Self.size(direction, of: socket) == 400_000)
        }
    }

    @Test(arguments: [true, false])
    func a_cap_lasts_until_there_is_room_again(isSending: Bool) {
        let direction: SocketBufferCap.Direction = isSending ? .send : .receive
        withSocket(direction) { socket in
            let budget = SocketBufferBudget()
            var cap = SocketBufferCap()
            var isCapped: [Bool] = []
            for room in [0, 0, 64 << 20] {
                budget.renew(bytes: room)
                cap.check(socket, direction, against: budget)
                isCapped.append(Self.size(direction, of: socket) == direction.minSize)
            }
            #expect(isCapped == [true, true, false])
        }
    }

    @Test func a_burst_of_transfers_shares_the_room_between_two_measurements() {
        let budget = SocketBufferBudget()
        budget.renew(bytes: 8 << 20)
        var total = 0
        for _ in 0..<100 {
            withSocket(.send) { socket in
                var cap = SocketBufferCap()
                cap.check(socket, .send, against: budget)
                total += Self.size(.send, of: socket)
            }
        }
        #expect(total <= (8 << 20) + 100 * SocketBufferCap.Direction.send.minSize)
    }

    @Test func a_receive_buffer_does_not_shrink_below_the_window_in_use() {
        withSocket(.receive) { socket in
            let budget = SocketBufferBudget()
            var cap = SocketBufferCap()
            for room in [64 << 20, 0] {
                budget.renew(bytes: room)
                cap.check(socket, .receive, against: budget)
            }
            #expect(Self.size(.receive, of: socket) == 400_000)
        }
    }

    @Test func a_download_completes_through_a_capped_buffer() async throws {
        try await RecordedConnection.run(buffer: 200_000) { recorded in
            let budget = SocketBufferBudget()
            budget.renew(bytes: 0)
            try await recorded.call { connection in
                connection.loop.socketBufferBudget = budget
                connection.send(ByteBuffer(repeating: 1, count: 1 << 20))
                #expect(Self.size(.send, of: connection.socket) == SocketBufferCap.Direction.send.minSize)
            }
            #expect(recorded.peerReceive(1 << 20).count == 1 << 20)
        }
    }
}
