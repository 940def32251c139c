import Gossip
import NIOCore
import NIOPosix
import TestTraits
import Testing

@testable import Cluster

@Suite("Limits of transfers over TCP", .gossip, .timeLimit(.minutes(3)))
struct TransferTests {
    private var hasty: GossipSettings {
        var settings = TestNode.gossip
        settings.tcpRequestTimeout = .milliseconds(300)
        return settings
    }

    private func count(
        _ node: TestNode,
        _ direction: GossipTrafficCount.Direction,
        _ outcome: String
    ) async -> UInt64 {
        await node.service.report().traffic
            .first { $0.direction == direction && $0.transport == .tcp && $0.outcome == outcome }?.packets ?? 0
    }

    /// A valid request of about this size from an unknown node to an insecure cluster.
    private func request(_ name: String, size: Int) throws -> [UInt8] {
        let own = MemberIdentity(name: name, epoch: 5)
        let max = GossipSettings().maxTCPPayloadBytes
        var sealer = GossipPacketEncryptor(
            localIdentity: own,
            cluster: "test",
            security: .insecure,
            maxTransferBytes: max
        )
        let sealed = sealer.sealRequest([UInt8](repeating: 0, count: size))
        let frame = try #require(sealed).frame
        return Array(GossipFrameDecoder.encode(frame, allocator: ByteBufferAllocator()).readableBytesView)
    }

    @Test("a seed that accepts the connection but never responds times out")
    func silentSeed() async throws {
        let silent = try await FixedReplyServer.open()
        let node = try TestNode("one", seeds: [silent.seed], gossip: self.hasty)
        try await node.start()
        try await withNodes([node]) {
            // The node retries after the timeout.
            try await silent.record.until { $0.opened >= 2 && $0.closed >= 1 }
            #expect(await self.count(node, .out, "timeout") >= 1)
            #expect(node.observed.value.joins == 0)
        }
        await silent.close()
    }

    @Test(
        "a malformed or oversized response from a seed is dropped",
        arguments: [
            ("oversized", [0x7F, 0xFF, 0xFF, 0xFF]), ("oversized", [0, 0, 0, 0]),
            ("foreign", [0, 16, 0, 0] + [UInt8](repeating: 7, count: 400)),
            ("oversized", Array("HTTP/1.1 400 Bad Request\r\n\r\n".utf8)),
        ] as [(String, [UInt8])]
    )
    func badSeed(failure: String, words: [UInt8]) async throws {
        let bad = try await FixedReplyServer.open(replying: words)
        let node = try TestNode("one", seeds: [bad.seed], gossip: self.hasty)
        try await node.start()
        try await withNodes([node]) {
            try await node.log.until("fault=\(failure)", "transport=tcp")
            try await bad.record.until { $0.closed >= 1 }
            #expect(await self.count(node, .in, failure) >= 1)
            #expect(node.observed.value.joins == 0)
        }
        await bad.close()
    }

    @Test("a node joins through a good seed, whatever the others do")
    func goodAmongBad() async throws {
        let bad = [try await FixedReplyServer.open(), try await FixedReplyServer.open(replying: [9, 9, 9, 9])]
        let one = try TestNode("one")
        let seed = try await one.start()
        let two = try TestNode("two", seeds: bad.map(\.seed) + [seed], gossip: self.hasty)
        try await two.start()
        try await withNodes([one, two]) {
            try await two.observed.until { $0.joins == 1 }
            try await two.untilOthers("one")
        }
        for listener in bad { await listener.close() }
    }

    @Test("a slow request gets no extra time")
    func trickle() async throws {
        let node = try TestNode("one", gossip: self.hasty)
        let boundAddress = try await node.start()
        let bytes = try self.request("slow", size: 4_000)
        try await withNodes([node]) {
            let stream = try await RawGossipConnection.connect(to: boundAddress)
            let sender = Task {
                for byte in bytes {
                    try await stream.send([byte])
                    try await Task.sleep(for: .milliseconds(5))
                }
            }
            try await stream.isClosed.until { $0 }
            sender.cancel()
            #expect(await self.count(node, .in, "timeout") == 1)
            #expect(await self.count(node, .in, "taken") == 0)
            try await node.log.until("cluster connection closed without a complete request", "outcome=timeout")
        }
    }

    @Test("incomplete requests share a memory limit, and the largest is evicted")
    func sharedMemory() async throws {
        var settings = TestNode.gossip
        settings.maxTCPPayloadBytes = 1 << 20
        let node = try TestNode("one", gossip: settings)
        let boundAddress = try await node.start()
        try await withNodes([node]) {
            // All but the last byte of each: there is room for no more than four of them.
            let bytes = try self.request("big", size: 1_000_000)
            var streams: [RawGossipConnection] = []
            for _ in 0..<5 {
                let stream = try await RawGossipConnection.connect(to: boundAddress)
                // One of them is cut short; which one depends on whose bytes are read first.
                try? await stream.send(Array(bytes.dropLast()))
                streams.append(stream)
            }
            try await node.log.until("cluster connection closed without a complete request", "outcome=refused")
            #expect(streams.count { $0.isClosed.value } <= 2)
            // Stalled requests do not block a complete one.
            let last = try await RawGossipConnection.connect(to: boundAddress)
            try await last.send(bytes)
            try await last.isClosed.until { $0 }
            #expect(await self.count(node, .in, "taken") == 1)
            for stream in streams { await stream.close() }
        }
    }

    @Test("outgoing exchanges have a concurrency limit")
    func ownLimit() async throws {
        let silent = try await FixedReplyServer.open()
        let driver = try TestNode("one").service.gossipDriver
        let loop = driver.eventLoop
        let address = try #require(PeerAddress(SocketAddress(ipAddress: silent.seed.host, port: silent.seed.port)))
        let begun = try await loop.submit {
            let client = GossipTCPClient(transport: driver.transport, timeout: .seconds(30))
            let begun = (0..<GossipTCPClient.maxConcurrentRequests + 3).map { _ in
                client.startExchange([1], with: address) { _, _ in }
            }
            return (begun, NIOLoopBound(client, eventLoop: loop))
        }.get()
        #expect(begun.0.filter { $0 }.count == GossipTCPClient.maxConcurrentRequests)
        #expect(begun.0.suffix(3) == [false, false, false])
        try await silent.record.until { $0.opened == GossipTCPClient.maxConcurrentRequests }
        // All exchanges are cancelled on shutdown.
        try await loop.submit { begun.1.value.cancelAll() }.get()
        try await silent.record.until { $0.closed == GossipTCPClient.maxConcurrentRequests }
        await silent.close()
    }
}
