import ApusConfiguration
import Balancing
import Base
import Glibc
import NIOCore
import TestSupport
import TestTraits
import Testing

@testable import EventLoops

/// Byte stream behavior on a TCP socket.
@Suite(.sockets, .timeLimit(.minutes(3))) struct SocketConnectionTests {
    /// A byte pattern with a period long enough that no two buffers of a connection are equal.
    private static let period = ByteBuffer(
        bytes: (0..<65_536).map { UInt8(truncatingIfNeeded: $0 &* 31 &+ $0 >> 8) }
    )

    /// A part of the endless repetition of ``period``.
    private static func pattern(_ count: Int, from start: Int = 0) -> ByteBuffer {
        var bytes = ByteBuffer()
        while bytes.readableBytes < count {
            let offset = (start + bytes.readableBytes) % Self.period.readableBytes
            let length = min(count - bytes.readableBytes, Self.period.readableBytes - offset)
            bytes.writeImmutableBuffer(Self.period.getSlice(at: offset, length: length) ?? ByteBuffer())
        }
        return bytes
    }

    @Test func bytes_are_delivered_once_per_read_request() async throws {
        try await RecordedConnection.run(autoRead: false) { pair in
            pair.peerSend("one")
            try await pair.call { $0.read() }
            #expect(await pair.events(until: .readEnded) == [.received("one"), .readEnded])
            pair.peerSend("two")
            // The kernel reports the data, but it stays unread.
            try await pair.call { _ in }
            shutdown(pair.peer, CInt(SHUT_WR))
            try await pair.call { $0.read() }
            let events = await pair.events(until: .readEnded)
            #expect(events.first == .received("two"))
            // EOF is delivered with the last bytes if it is known by then.
            if !events.contains(.inputEnded) {
                try await pair.call { $0.read() }
                #expect(await pair.events(until: .readEnded) == [.inputEnded, .readEnded])
            }
        }
    }

    @Test func a_half_closed_client_gets_all_data_and_then_eof() async throws {
        try await RecordedConnection.run { pair in
            pair.peerSend("last words")
            shutdown(pair.peer, CInt(SHUT_WR))
            _ = await pair.events(until: .inputEnded)
            let bytes = Self.pattern(1_000_000)
            try await pair.call {
                $0.enqueue(bytes)
                $0.endOutput()
            }
            #expect(pair.peerReceive(1_000_001) == Array(bytes.readableBytesView))
            #expect(await pair.events(until: .ended(nil)).last == .ended(nil))
        }
    }

    @Test func a_connection_ends_when_all_is_sent() async throws {
        try await RecordedConnection.run(buffer: 8_192) { pair in
            let bytes = Self.pattern(500_000)
            try await pair.call {
                $0.send(bytes)
                $0.enqueue(ByteBuffer(string: "end"))
                $0.closeWhenSent()
                // Later writes are discarded.
                $0.send(ByteBuffer(string: "more"))
            }
            #expect(pair.peerReceive(600_000) == Array(bytes.readableBytesView) + Array("end".utf8))
            #expect(await pair.events(until: .ended(nil)).last == .ended(nil))
        }
    }

    @Test func a_half_close_follows_all_data_and_is_reported() async throws {
        try await RecordedConnection.run(buffer: 8_192) { pair in
            let bytes = Self.pattern(300_000)
            try await pair.call {
                $0.send(bytes)
                $0.endOutput()
            }
            #expect(pair.peerReceive(400_000).count == 300_000)
            #expect(await pair.events(until: .outputEnded).last == .outputEnded)
            pair.peerSend("thanks")
            #expect(await pair.events(until: .readEnded) == [.received("thanks"), .readEnded])
        }
    }

    @Test func a_full_connection_is_unwritable_until_the_peer_reads() async throws {
        try await RecordedConnection.run(buffer: 8_192) { pair in
            let bytes = Self.pattern(400_000)
            try await pair.call {
                $0.send(bytes)
                #expect(!$0.isWritable && $0.queuedBytes > 65_536 && $0.unacknowledgedBytes >= $0.queuedBytes)
            }
            #expect(pair.peerReceive(400_000) == Array(bytes.readableBytesView))
            #expect(await pair.events(until: .becameWritable) == [.becameWritable])
            try await pair.call { #expect($0.isWritable && $0.queuedBytes <= 32_768) }
        }
    }

    @Test func data_sent_before_a_reset_is_delivered_first() async throws {
        try await RecordedConnection.run(autoRead: false) { pair in
            pair.peerSend("answer")
            StreamSocket.resetOnClose(pair.peer)
            // Keep the descriptor valid, since the test's cleanup closes it.
            let other = socket(AF_INET, CInt(SOCK_STREAM.rawValue), 0)
            dup2(other, pair.peer)
            close(other)
            // No read is pending, so the broken output is reported directly.
            #expect(await pair.events(until: .outputBroke) == [.outputBroke])
            try await pair.call { $0.read() }
            #expect(await pair.events(until: .readEnded) == [.received("answer"), .readEnded])
            try await pair.call { $0.read() }
            #expect(await pair.events(until: .ended(ECONNRESET)) == [.ended(ECONNRESET)])
        }
    }

    @Test func connecting_to_a_closed_port_is_refused() async throws {
        let reservation = try RefusingPort()
        defer { withExtendedLifetime(reservation) {} }
        let address = try SocketAddress(ipAddress: "127.0.0.1", port: reservation.number)
        let loop = try EpollEventLoop.start()
        let recorder = ConnectionRecorder()
        try await loop.submit {
            let connection = SocketConnection(to: address, on: loop)
            connection.delegate = recorder
            connection.send(ByteBuffer(string: "hello"))
        }.get()
        var events: [ConnectionRecorder.Event] = []
        for await event in recorder.events { events.append(event) }
        #expect(events == [.ended(ECONNREFUSED)])
        try await loop.shutdownGracefully()
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func all_bytes_arrive_once_and_in_order(seed: UInt64) async throws {
        var random = FastRandomGenerator(seed: seed)
        try await RecordedConnection.run(buffer: 4_096 << CInt(random.nextIntBelow(6))) { pair in
            var (start, read) = (0, 0)
            for _ in 0..<12 {
                var steps: [(size: Int, isAtOnce: Bool, flushes: Bool)] = []
                for _ in 0..<(1 + random.nextIntBelow(40)) {
                    let size = random.chance(80) ? random.nextIntBelow(2_000) : random.nextIntBelow(90_000)
                    steps.append((size, random.chance(30), random.chance(30)))
                }
                let (first, turn) = (start, steps)
                try await pair.call { connection in
                    var next = first
                    for step in turn {
                        let bytes = Self.pattern(step.size, from: next)
                        next += step.size
                        if step.isAtOnce { connection.send(bytes) } else { connection.enqueue(bytes) }
                        if step.flushes { connection.flush() }
                    }
                    connection.flush()
                }
                start += steps.reduce(0) { $0 + $1.size }
                let count = random.nextIntBelow(start - read + 1)
                #expect(pair.peerReceive(count) == Array(Self.pattern(count, from: read).readableBytesView))
                read += count
            }
            #expect(pair.peerReceive(start - read) == Array(Self.pattern(start - read, from: read).readableBytesView))
            try await pair.call { #expect($0.queuedBytes == 0) }
        }
    }
}
