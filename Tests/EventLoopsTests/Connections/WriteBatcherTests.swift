import Glibc
import NIOCore
import TestTraits
import Testing

@testable import EventLoops

/// The batching of small writes while an event loop handles events.
@Suite(.sockets, .timeLimit(.minutes(3))) struct WriteBatcherTests {
    /// An operation that may follow a batched write.
    enum FollowUp: CaseIterable, Sendable {
        case smallWrite, largeWrite, flushedWrite, close, closeWhenSent, endOutput, reset

        /// The bytes that the operation sends.
        var bytes: [UInt8] {
            switch self {
            case .smallWrite, .flushedWrite: Array("more".utf8)
            case .largeWrite: Array(repeating: 7, count: WriteBatcher.maxWriteSize + 1)
            case .close, .closeWhenSent, .endOutput, .reset: []
            }
        }

        func perform(on connection: SocketConnection) {
            switch self {
            case .smallWrite, .largeWrite: connection.send(ByteBuffer(bytes: self.bytes))
            case .flushedWrite:
                connection.enqueue(ByteBuffer(bytes: self.bytes))
                connection.flush()
            case .close: connection.close()
            case .closeWhenSent: connection.closeWhenSent()
            case .endOutput: connection.endOutput()
            case .reset: connection.reset()
            }
        }
    }

    /// Returns content that differs from that of the adjacent writes.
    private static func write(_ number: Int, count: Int) -> [UInt8] {
        (0..<count).map { UInt8(truncatingIfNeeded: $0 &+ 7 &* number) }
    }

    @Test(arguments: [true, false])
    func a_small_write_is_sent_after_the_events_of_its_iteration(isFlushed: Bool) async throws {
        try await RecordedConnection.run { pair in
            let peer = pair.peer
            try await pair.serve([
                { connection in
                    let bytes = ByteBuffer(string: "first")
                    if isFlushed { connection.enqueue(bytes) } else { connection.send(bytes) }
                    connection.flush()
                },
                { connection in #expect(!connection.output.batchedWriteRange.isEmpty && !hasBytes(peer)) },
            ])
            #expect(pair.peerReceive(5) == Array("first".utf8))
        }
    }

    @Test(arguments: [FollowUp.smallWrite, .largeWrite, .flushedWrite])
    func nothing_is_sent_without_a_valid_permit(write: FollowUp) async throws {
        try await RecordedConnection.run { pair in
            try await pair.serve([
                {
                    $0.requirePermit(WritePermit { false })
                    write.perform(on: $0)
                }
            ])
            #expect(pair.peerReceive(1) == [])
        }
    }

    @Test func a_resumable_permit_delays_bytes_until_it_is_valid() async throws {
        try await RecordedConnection.run { pair in
            try await pair.serve([
                { connection in
                    var checks = 0
                    let isValid = {
                        checks += 1
                        return checks > 3
                    }
                    connection.requirePermit(WritePermit(isValid: isValid, isResumable: { true }))
                    connection.send(ByteBuffer(string: "first"))
                    #expect(connection.queuedBytes == 5 && connection.failure == nil)
                    connection.send(ByteBuffer(string: "second"))
                }
            ])
            #expect(pair.peerReceive(11) == Array("firstsecond".utf8))
        }
    }

    @Test func a_slow_event_flushes_the_batch() async throws {
        try await RecordedConnection.run { pair in
            try await pair.serve([
                { $0.send(ByteBuffer(string: "first")) },
                { _ in usleep(UInt32(2 * WriteBatcher.maxDelayNanoseconds / 1_000)) },
                { #expect($0.output.batchedWriteRange.isEmpty) },
            ])
            #expect(pair.peerReceive(5) == Array("first".utf8))
        }
    }

    @Test(arguments: FollowUp.allCases)
    func a_batched_write_precedes_later_operations(followUp: FollowUp) async throws {
        try await RecordedConnection.run { pair in
            try await pair.serve([
                {
                    $0.send(ByteBuffer(string: "first"))
                    followUp.perform(on: $0)
                }
            ])
            #expect(pair.peerReceive(5 + followUp.bytes.count) == Array("first".utf8) + followUp.bytes)
        }
    }

    /// The writes fill the batch several times.
    ///
    /// With a small socket buffer, some are only partly accepted.
    @Test(arguments: [nil, 8_192] as [CInt?])
    func many_writes_arrive_whole_and_in_order(buffer: CInt?) async throws {
        let writes = (0..<60).map { Self.write($0, count: WriteBatcher.maxWriteSize - $0) }
        try await RecordedConnection.run(buffer: buffer) { pair in
            try await pair.serve([{ for write in writes { $0.send(ByteBuffer(bytes: write)) } }])
            let all = Array(writes.joined())
            #expect(pair.peerReceive(all.count) == all)
        }
    }

    /// A connection with TLS is closed as soon as nothing is queued.
    @Test func bytes_that_the_kernel_does_not_accept_count_as_queued() async throws {
        try await RecordedConnection.run(buffer: 8_192) { pair in
            try await pair.serve([
                { connection in
                    let bytes = Self.write(0, count: WriteBatcher.maxWriteSize)
                    while send(connection.socket, bytes, bytes.count, CInt(MSG_DONTWAIT)) > 0 {}
                    connection.send(ByteBuffer(bytes: bytes))
                    let queued = connection.queuedBytes
                    #expect(connection.output.batchedWriteRange.isEmpty && queued == connection.output.queue.byteCount)
                }
            ])
        }
    }
}

private func hasBytes(_ socket: CInt) -> Bool {
    var byte: UInt8 = 0
    return recv(socket, &byte, 1, CInt(MSG_DONTWAIT) | CInt(MSG_PEEK)) > 0
}

/// Calls a closure when its event loop serves it.
private final class Step: SocketEventSource {
    private let body: () -> Void

    init(_ body: @escaping () -> Void) { self.body = body }

    override func becameReady(_ events: SocketEvents, now: UInt64) { self.body() }
}

extension RecordedConnection {
    /// Runs each step as a separate event within one loop iteration.
    fileprivate func serve(_ steps: [@Sendable (SocketConnection) -> Void]) async throws {
        let (loop, recorder) = (self.loop, self.recorder)
        let served = loop.makePromise(of: Void.self)
        loop.execute {
            for step in steps { loop.resumeNextIteration(Step { recorder.call(step) }) }
            loop.resumeNextIteration(Step { served.succeed() })
        }
        try await served.futureResult.get()
    }
}
