import Gossip
import NIOCore
import TestTraits
import Testing

@testable import Cluster

@Suite("Attackers", .gossip, .timeLimit(.minutes(3)))
struct HostilePeerTests {
    /// The state that only members may change.
    private func state(_ node: TestNode) async -> [String] {
        let report = await node.service.report()
        return report.members.map { "\($0.identity) \($0.state) \($0.address) \($0.metadata)" }
            + report.overrides.map { "\($0)" } + ["\(report.replayProtectedSenderCount)"]
    }

    private func packets(_ node: TestNode, _ outcome: String, _ transport: GossipTrafficCount.Transport) async -> UInt64
    {
        await node.service.report().traffic
            .first { $0.direction == .in && $0.transport == transport && $0.outcome == outcome }?.packets ?? 0
    }

    /// Counts replayed packets, plus the node's own packets, which are classified first.
    private func replaysAndOwn(_ node: TestNode) async -> UInt64 {
        let replayed = await self.packets(node, "replayed", .udp)
        return await replayed + self.packets(node, "own", .udp)
    }

    @Test("random and oversized packets are counted and rarely logged, and change no state")
    func randomPackets() async throws {
        let directory = try TestStateDirectory()
        let node = try TestNode("one", security: directory.writeKeys(1))
        let address = try await node.start()
        let wire = try await RecordingUDPRelay.open()
        var generator = DeterministicGenerator(state: 1)
        try await withNodes([node]) {
            let before = await self.state(node)
            for index in 0..<300 {
                let beginning = index.isMultiple(of: 2) ? Array("APUS".utf8) : []
                let size = Int.random(in: 0...1_190, using: &generator)
                try await wire.send(beginning + generator.bytes(size), to: address)
            }
            for _ in 0..<20 { try await wire.send(generator.bytes(1_201), to: address) }
            try await wire.send(generator.bytes(9_000), to: address)
            try await node.log.until("fault=oversized")
            #expect(await self.state(node) == before)
            #expect(await self.packets(node, "foreign", .udp) > 0)
            #expect(await self.packets(node, "taken", .udp) == 0)
            #expect(wire.received.value.isEmpty)
            #expect(node.log.lines.count { $0.contains("fault=foreign") } == 1)
        }
        try await wire.close()
    }

    @Test("replayed packets change no state and get no response, even behind NAT")
    func replayedPackets() async throws {
        let directory = try TestStateDirectory()
        let security = try directory.writeKeys(1)
        let wire = try await RecordingUDPRelay.open()
        let one = try TestNode("one", security: security)
        let seed = try await one.start()
        // All packets from `one` to `two` pass through the relay.
        let two = try TestNode("two", seeds: [seed], security: security, advertise: wire.address)
        try wire.forward(to: try await two.start())
        try await withNodes([one, two]) {
            try await one.untilOthers("two")
            try await two.untilOthers("one")
            // Skip earlier packets and the last one, which may not have been forwarded and so would not be replays.
            let first = wire.received.value.count
            try await wire.received.until { $0.count >= first + 60 }
            // Stay within the kernel's receive buffer, in case the node reads slowly.
            let packets = wire.received.value[first..<first + 50]
            // A restarted node has seen none of these packets, but has long since received newer ones from their
            // sender.
            let address = ClusterSettings.Seed(host: "127.0.0.1", port: try await two.service.boundAddress.port ?? 0)
            let refused = await self.replaysAndOwn(two)
            let before = await self.state(two)
            let replayer = try await RecordingUDPRelay.open()
            for packet in packets { try await replayer.send(packet, to: address) }
            try await two.log.until("fault=replayed")
            try await replayer.send([0], to: address)
            try await two.log.until("fault=foreign")
            // The relay also keeps returning the node's responses to live probes, which count as its own packets.
            let rejected = await self.replaysAndOwn(two) - refused
            #expect(rejected >= UInt64(packets.count))
            #expect(replayer.received.value.isEmpty)
            try await replayer.close()
            #expect(await self.state(two) == before)
        }
        try await wire.close()
    }

    @Test("a connection with another protocol or an oversized frame is closed")
    func foreignConnections() async throws {
        let directory = try TestStateDirectory()
        let node = try TestNode("one", security: directory.writeKeys(1))
        let address = try await node.start()
        try await withNodes([node]) {
            let before = await self.state(node)
            let speeches: [(String, [UInt8])] = [
                ("fault=oversized", Array("GET / HTTP/1.1\r\n\r\n".utf8)),
                ("fault=oversized", [0, 0, 0, 0]),
                ("fault=foreign", [0, 0, 1, 0] + [UInt8](repeating: 7, count: 256)),
                // The header alone is enough to reject this frame.
                ("fault=foreign", [0, 16, 0, 0] + [UInt8](repeating: 7, count: 400)),
                ("fault=malformed", [0, 0, 0, 4] + Array("APUS".utf8)),
            ]
            for (line, bytes) in speeches {
                let stream = try await RawGossipConnection.connect(to: address)
                try await stream.send(bytes)
                try await stream.isClosed.until { $0 }
                try await node.log.until(line)
                #expect(stream.received.value.isEmpty)
            }
            #expect(await self.state(node) == before)
        }
    }

    @Test("idle connections time out or are evicted, so members can still connect")
    func silentConnections() async throws {
        let directory = try TestStateDirectory()
        let security = try directory.writeKeys(1)
        // The other node must connect before the idle connections time out, even on a busy machine.
        var gossip = TestNode.gossip
        gossip.tcpRequestTimeout = .seconds(8)
        let one = try TestNode("one", security: security, gossip: gossip)
        let seed = try await one.start()
        var streams: [RawGossipConnection] = []
        for _ in 0..<GossipTCPServer.maxConnections { streams.append(try await RawGossipConnection.connect(to: seed)) }
        let two = try TestNode("two", seeds: [seed], security: security)
        try await two.start()
        try await withNodes([one, two]) {
            try await two.observed.until { $0.joins == 1 }
            try await streams[0].isClosed.until { $0 }
            #expect(await self.packets(one, "refused", .tcp) >= 1)
            for stream in streams { try await stream.isClosed.until { $0 } }
            #expect(await self.packets(one, "timeout", .tcp) >= 60)
        }
    }

    @Test("a replayed request is rejected")
    func replayedRequests() async throws {
        let directory = try TestStateDirectory()
        let security = try directory.writeKeys(1)
        guard case .keyFile(let path) = security else { return }
        let ring = try ClusterKeyFile.read(at: path)
        let one = try TestNode("one", security: security)
        let seed = try await one.start()
        let requester = MemberIdentity(name: "asking", epoch: 5)
        let max = GossipSettings().maxTCPPayloadBytes
        var sealer = GossipPacketEncryptor(
            localIdentity: requester,
            cluster: "test",
            security: .sealed(ring),
            maxTransferBytes: max
        )
        // An authentic but meaningless request is accepted, and the connection is then closed.
        let sealed = sealer.sealRequest([1])
        let request = try #require(sealed)
        let frame = Array(GossipFrameDecoder.encode(request.frame, allocator: ByteBufferAllocator()).readableBytesView)
        try await withNodes([one]) {
            for _ in 0..<2 {
                let stream = try await RawGossipConnection.connect(to: seed)
                try await stream.send(frame)
                try await stream.isClosed.until { $0 }
            }
            try await one.log.until("fault=replayed", "transport=tcp")
            #expect(await self.packets(one, "taken", .tcp) == 1)
        }
    }
}
