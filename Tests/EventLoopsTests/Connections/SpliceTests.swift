import ApusConfiguration
import Base
import Glibc
import NIOCore
import TestSupport
import TestTraits
import Testing

@testable import EventLoops

/// Forwards what `sender` writes to `receiver`, through two connections on an event loop.
private final class Relay: ConnectionDelegate, @unchecked Sendable {
    let loop: EpollEventLoop
    let source: SocketConnection
    let target: SocketConnection
    let sender: CInt
    let receiver: CInt
    var (copiedBytes, splicedBytes, maxQueuedBytes) = (0, 0, 0)
    var (opaqueBytes, largestRead) = (Int.max, 0)

    static func run(_ body: (EpollEventLoop) async throws -> Void) async throws {
        let loop = try EpollEventLoop.start()
        try await body(loop)
        try await loop.shutdownGracefully()
    }

    private static func connectedPair(on loop: EpollEventLoop) throws -> (SocketConnection, CInt) {
        let listener = try ListeningSocket.open(.ip("127.0.0.1", port: 0))
        defer { listener.close() }
        let peer = socket(AF_INET, CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        var timeout = timeval(tv_sec: 20, tv_usec: 0)
        setsockopt(peer, SOL_SOCKET, SO_RCVTIMEO, &timeout, socklen_t(MemoryLayout<timeval>.size))
        guard listener.localAddress.withSockAddr({ connect(peer, $0, socklen_t($1)) }) == 0,
            let accepted = try StreamSocket.accept(from: listener.descriptor)
        else { throw IOError(errnoCode: errno, reason: "connect") }
        return (SocketConnection(accepted.socket, of: accepted.clientAddress, on: loop), peer)
    }

    init(on loop: EpollEventLoop) throws {
        self.loop = loop
        (self.source, self.sender) = try Self.connectedPair(on: loop)
        (self.target, self.receiver) = try Self.connectedPair(on: loop)
    }

    deinit {
        close(self.sender)
        close(self.receiver)
    }

    /// Starts forwarding, and then runs `body` before any event is handled; `isBulk` makes the first read a splice.
    func start(isBulk: Bool = false, _ body: @escaping @Sendable (Relay) -> Void = { _ in }) async throws {
        try await self.onLoop { relay in
            for connection in [relay.source, relay.target] {
                (connection.delegate, connection.highWatermark) = (relay, 0)
                connection.open()
            }
            if isBulk { relay.source.input.recordRead(byteCount: 1 << 20) }
            relay.source.read()
            body(relay)
        }
    }

    func onLoop<Value: Sendable>(_ body: @escaping @Sendable (Relay) -> Value) async throws -> Value {
        try await self.loop.submit { body(self) }.get()
    }

    func write(_ bytes: [UInt8], flags: CInt = 0) { send(self.sender, bytes, bytes.count, flags | CInt(MSG_NOSIGNAL)) }

    /// Sends bytes and a FIN, and returns all that the receiver gets.
    func transfer(_ bytes: [UInt8]) async throws -> [UInt8] {
        _ = DetachedThread.start {
            self.write(bytes)
            shutdown(self.sender, CInt(SHUT_WR))
        }
        return try await BlockingQueue(maxThreads: 1).run {
            var (all, buffer) = ([UInt8](), [UInt8](repeating: 0, count: 65_536))
            while true {
                let count = recv(self.receiver, &buffer, 65_536, 0)
                guard count >= 0 else { throw IOError(errnoCode: errno, reason: "recv") }
                if count == 0 { return all }
                all += buffer[..<count]
            }
        }
    }

    var forwardTarget: ForwardTarget? { ForwardTarget(self.target, opaqueBytes: self.opaqueBytes - self.splicedBytes) }
    func inputEnded() { self.target.endOutput() }
    func becameWritable() { self.source.read() }
    func connectionEnded(_ error: (any Error)?) {}

    func spliced(byteCount: Int) {
        self.splicedBytes += byteCount
        self.largestRead = max(self.largestRead, byteCount)
    }

    func received(_ bytes: ByteBuffer) {
        self.largestRead = max(self.largestRead, bytes.readableBytes)
        self.copiedBytes += bytes.readableBytes
        self.target.send(bytes)
    }

    func readCompleted() {
        self.maxQueuedBytes = max(self.maxQueuedBytes, self.target.queuedBytes)
        if self.target.isWritable { self.source.read() }
    }
}

@Suite(.sockets, .timeLimit(.minutes(3))) struct SpliceTests {
    @Test("transfers that share the pipe arrive intact, and a slow receiver buffers one read")
    func concurrentTransfers() async throws {
        try await Relay.run { loop in
            try await withThrowingDiscardingTaskGroup { group in
                for index in 0..<3 {
                    group.addTask {
                        let relay = try Relay(on: loop)
                        var size: CInt = 16_384
                        setsockopt(relay.target.socket, SOL_SOCKET, SO_SNDBUF, &size, 4)
                        try await relay.start()
                        let bytes = Array(String(repeating: "stream \(index) of 3", count: 100_000).utf8)
                        let isIntact = try await relay.transfer(bytes) == bytes
                        #expect(isIntact)
                        let (copied, spliced, queued) = try await relay.onLoop {
                            ($0.copiedBytes, $0.splicedBytes, $0.maxQueuedBytes)
                        }
                        #expect(copied + spliced == bytes.count)
                        #expect(spliced > 0)
                        #expect((1...SocketReceiveBuffers.maxReadBytes).contains(queued))
                    }
                }
            }
        }
    }

    @Test("no byte beyond the opaque ones is spliced")
    func opaqueBytes() async throws {
        try await Relay.run { loop in
            let relay = try Relay(on: loop)
            let bytes = (0..<30_000).map { UInt8($0 % 251) }
            relay.opaqueBytes = 20_000
            relay.write(bytes)
            try await relay.start(isBulk: true)
            let isIntact = try await relay.transfer([]) == bytes
            let spliced = try await relay.onLoop { $0.splicedBytes }
            #expect(isIntact && (1...20_000).contains(spliced))
        }
    }

    @Test("after a long splice, a short rest is spliced too, and the next read is small")
    func nextFrame() async throws {
        try await Relay.run { loop in
            let relay = try Relay(on: loop)
            let bytes = [UInt8](repeating: 7, count: 30_000)
            (relay.opaqueBytes, relay.source.input.splicedBytes) = (100, 1 << 20)
            relay.write(bytes)
            try await relay.start(isBulk: true)
            let isIntact = try await relay.transfer([]) == bytes
            let (spliced, largest) = try await relay.onLoop { ($0.splicedBytes, $0.largestRead) }
            #expect(isIntact && spliced == 100 && largest <= SocketConnection.minBulkReadBytes)
        }
    }

    @Test("reads shrink to the room in the receiver's socket", arguments: [0, Int.max])
    func limitedReads(opaqueBytes: Int) async throws {
        try await Relay.run { loop in
            let relay = try Relay(on: loop)
            var size: CInt = 4_096
            setsockopt(relay.target.socket, SOL_SOCKET, SO_SNDBUF, &size, 4)
            relay.opaqueBytes = opaqueBytes
            let bytes = [UInt8](repeating: 7, count: 60_000)
            relay.write(bytes)
            try await relay.start(isBulk: true)
            let isIntact = try await relay.transfer([]) == bytes
            let largest = try await relay.onLoop { $0.largestRead }
            #expect(isIntact && largest <= SocketConnection.minBulkReadBytes)
        }
    }

    @Test("a short remainder does not keep its receive buffer", arguments: [1_000, 100_000])
    func compaction(count: Int) {
        var bytes = ByteBuffer(repeating: 7, count: SocketReceiveBuffers.maxReadBytes)
        bytes.moveReaderIndex(to: bytes.writerIndex - count)
        #expect(bytes.compacted == bytes && bytes.compacted.storageCapacity <= 2 * count)
    }

    @Test("small messages are copied, and no pipe stays open", arguments: [false, true])
    func pipeLifetime(isBulk: Bool) async throws {
        try await Relay.run { loop in
            let relay = try Relay(on: loop)
            try await relay.start(isBulk: isBulk)
            #expect(try await relay.transfer([1, 2, 3]) == [1, 2, 3])
            let spliced = try await relay.onLoop { $0.splicedBytes }
            #expect(spliced == (isBulk ? 3 : 0))
            while try await relay.onLoop({ $0.loop.splicePipe.isOpen }) { try await Task.sleep(for: .milliseconds(50)) }
        }
    }

    @Test("two small reads end a bulk transfer")
    func bulkDetection() {
        var input = SocketConnection.InputState()
        let states = [16_383, 16_384, 10, 65_536, 10, 10].map { count in
            input.recordRead(byteCount: count)
            return input.isBulk
        }
        #expect(states == [false, true, true, true, true, false])
    }

    @Test("urgent data that epoll has not reported yet does not end the input")
    func urgentData() async throws {
        try await Relay.run { loop in
            let relay = try Relay(on: loop)
            relay.write([1, 2], flags: CInt(MSG_OOB))
            relay.write([3])
            shutdown(relay.sender, CInt(SHUT_WR))
            try await relay.start(isBulk: true) { $0.source.becameReady(.readable, now: 0) }
            #expect(try await relay.transfer([]) == [1, 3])
        }
    }

    @Test("bytes that cannot be sent reach neither their receiver nor another stream", arguments: [false, true])
    func failedWrite(isPermitDenied: Bool) async throws {
        try await Relay.run { loop in
            let (failing, next) = (try Relay(on: loop), try Relay(on: loop))
            failing.write([6, 6, 6])
            try await failing.start(isBulk: true) { relay in
                relay.target.requirePermit(WritePermit { !isPermitDenied })
                // Writing to a socket that was shut down raises SIGPIPE.
                if !isPermitDenied { shutdown(relay.target.socket, CInt(SHUT_WR)) }
            }
            let received = try? await failing.transfer([])
            #expect(received == (isPermitDenied ? nil : []))
            while try await failing.onLoop({ $0.copiedBytes + $0.splicedBytes }) == 0 { await Task.yield() }
            let (spliced, isDenied, hasFailed) = try await failing.onLoop {
                ($0.splicedBytes, $0.target.failure is WritePermit.Denied, $0.target.hasOutputFailed)
            }
            #expect(spliced == 3)
            #expect(isPermitDenied ? isDenied : hasFailed)
            try await next.start(isBulk: true)
            #expect(try await next.transfer([1, 2]) == [1, 2])
        }
    }
}
