import Gossip
import NIOCore
import TestTraits
import Testing

@testable import Cluster

@Suite("Reuse of query connections", .gossip, .timeLimit(.minutes(3)))
struct ConnectionReuseTests {
    /// Two nodes that have not joined one another, so that the firewall between them sees only queries.
    private struct Pair {
        let client: TestNode
        let server: TestNode
        let firewall: TestFirewall
        let directory: TestStateDirectory
        var member: ClusterView.Member

        var driver: GossipStateMachineDriver { self.client.service.gossipDriver }
        var opened: Int { self.firewall.record.value.opened }

        /// The number of the client's connections that have timed out.
        var timeouts: UInt64? {
            get async {
                await self.client.service.report().traffic.first {
                    $0.direction == .out && $0.transport == .tcp && $0.outcome == "timeout"
                }?.packets
            }
        }

        func query(_ body: [UInt8]) async throws -> PeerQueryReply.Outcome {
            try await self.driver.eventLoop.flatSubmit {
                self.driver.peerQueryClient.query([self.member], body, topic: nil, usesLongTimeout: true)
            }.get()[0].outcome
        }

        func expectResponse(to body: [UInt8], sourceLocation: SourceLocation = #_sourceLocation) async throws {
            let outcome = try await self.query(body)
            #expect(outcome == .responded(body + Array("server".utf8)), sourceLocation: sourceLocation)
        }

        /// Applies an operation to a node's idle connections, and returns how many are left.
        @discardableResult
        func idleCount(of node: TestNode, after body: @escaping @Sendable (IdleConnectionSet) -> Void = { _ in })
            async throws -> Int
        {
            let driver = node.service.gossipDriver
            return try await driver.eventLoop.submit {
                body(driver.transport.idleConnections)
                return driver.transport.idleConnections.count
            }.get()
        }
    }

    private func withPair(
        isSealed: Bool = true,
        requestTimeout: Duration = .seconds(30),
        _ body: (inout Pair) async throws -> Void
    ) async throws {
        let directory = try TestStateDirectory()
        let security = isSealed ? try directory.writeKeys(1) : .insecure
        var gossip = TestNode.gossip
        gossip.tcpRequestTimeout = requestTimeout
        let client = try TestNode("client", security: security, gossip: gossip)
        let server = try TestNode("server", security: security, gossip: gossip)
        let firewall = TestFirewall()
        try await client.start()
        let member = ClusterView.Member(
            identity: MemberIdentity(name: "server", epoch: 1_000),
            state: .alive,
            address: try #require(PeerAddress(await firewall.open(to: server.start()))),
            metadata: MemberMetadata(host: "host", zone: "here", version: "1"),
            protocolNumber: GossipProtocolVersion.current
        )
        var pair = Pair(client: client, server: server, firewall: firewall, directory: directory, member: member)
        try await withNodes([client, server]) { try await body(&pair) }
        await firewall.close()
    }

    @Test("consecutive queries share a connection", arguments: [false, true])
    func reuse(isSealed: Bool) async throws {
        try await self.withPair(isSealed: isSealed) { pair in
            for number in UInt8(0)..<100 { try await pair.expectResponse(to: [number]) }
            // On a busy machine, a few queries are slow enough to be sent again.
            #expect(pair.opened < 50)
            #expect(pair.server.observed.value.queries == (0..<100).map { $0 })
        }
    }

    @Test("a large request gets its own connection")
    func noReuse() async throws {
        try await self.withPair { pair in
            for _ in 0..<3 { try await pair.expectResponse(to: [UInt8](repeating: 1, count: 20_000)) }
            try await pair.firewall.record.until { $0.closed == 3 }
            #expect(pair.opened == 3)
            #expect(try await pair.idleCount(of: pair.client) + pair.idleCount(of: pair.server) == 0)
        }
    }

    @Test(
        "a query on a broken connection is completed, and applied once",
        arguments: TestFirewall.Fault.allCases,
        [false, true]
    )
    func brokenConnection(fault: TestFirewall.Fault, isSealed: Bool) async throws {
        try await self.withPair(isSealed: isSealed) { pair in
            try await pair.expectResponse(to: [1])
            try await pair.firewall.inject(fault)
            try await pair.expectResponse(to: [2])
            #expect(pair.opened == 2)
            try await pair.expectResponse(to: [3])
            try await pair.firewall.release()
            #expect(pair.server.observed.value.queries == [1, 2, 3])
            #expect(!pair.server.log.lines.contains { $0.contains("dropped cluster packet") })
        }
    }

    @Test("a query that the member does not respond to is applied once")
    func noResponse() async throws {
        try await self.withPair { pair in
            try await pair.expectResponse(to: [1])
            #expect(try await pair.query([]) == .noResponse)
            #expect(pair.server.observed.value.queries == [1, nil])
        }
    }

    @Test("an abandoned request is not retransmitted")
    func reset() async throws {
        try await self.withPair { pair in
            try await pair.expectResponse(to: [1])
            try await pair.firewall.inject(.dropRequests)
            try await pair.expectResponse(to: [2])
            try await pair.firewall.resets.until { $0 == 1 }
        }
    }

    @Test("a member that refuses connections fails a query without a timeout, and loses its idle connections")
    func unreachable() async throws {
        try await self.withPair { pair in
            let pair = pair
            try await withThrowingDiscardingTaskGroup { group in
                for number in UInt8(0)..<50 { group.addTask { try await pair.expectResponse(to: [number]) } }
            }
            try await pair.firewall.inject(.dropPackets)
            try await pair.firewall.stopListening()
            #expect(try await pair.query([99]) == .noResponse)
            #expect(try await pair.idleCount(of: pair.client) == 0)
            #expect(await pair.timeouts == 0)
        }
    }

    @Test("the new connection gets its whole timeout", arguments: [TestFirewall.Fault.dropPackets, .dropRequests])
    func timeout(fault: TestFirewall.Fault) async throws {
        try await self.withPair(requestTimeout: .seconds(4)) { pair in
            try await pair.expectResponse(to: [1])
            try await pair.firewall.inject(fault)
            try await pair.firewall.injectIntoNewConnections(.dropRequests)
            #expect(try await pair.query([2]) == .noResponse)
            #expect(await pair.timeouts == 2)
        }
    }

    @Test("a query does not wait behind another one")
    func concurrency() async throws {
        try await self.withPair { pair in
            let pair = pair
            try await pair.expectResponse(to: [1])
            try await pair.firewall.inject(.holdRequests)
            async let first: Void = pair.expectResponse(to: [2])
            try await pair.firewall.held.until { $0 == 1 }
            try await pair.expectResponse(to: [3])
            try await first
            #expect(pair.firewall.held.value == 1)
        }
    }

    @Test("a burst leaves few idle connections, and applies each query once")
    func burst() async throws {
        try await self.withPair { pair in
            let pair = pair
            try await withThrowingDiscardingTaskGroup { group in
                for number in UInt8(0)..<200 { group.addTask { try await pair.expectResponse(to: [number]) } }
            }
            #expect(1...PeerConnectionPool.maxConnectionsPerMember ~= (try await pair.idleCount(of: pair.client)))
            #expect(pair.server.observed.value.queries.compactMap { $0 }.sorted() == Array(0..<200))
        }
    }

    @Test("a removed key is rejected on an open connection, and a new one is accepted")
    func keyRotation() async throws {
        try await self.withPair { pair in
            try await pair.expectResponse(to: [1])
            try pair.directory.writeKeys(2)
            pair.server.service.replaceKeys(try #require(try pair.server.service.readKeyFile()))
            try await pair.server.log.until("active cluster key changed")
            #expect(try await pair.query([2]) == .noResponse)
            pair.client.service.replaceKeys(try #require(try pair.client.service.readKeyFile()))
            try await pair.expectResponse(to: [3])
            #expect(pair.server.observed.value.queries == [1, 3])
        }
    }

    @Test("either side closes an idle connection quietly", arguments: [false, true])
    func expiry(atServer: Bool) async throws {
        try await self.withPair { pair in
            try await pair.expectResponse(to: [1])
            let node = atServer ? pair.server : pair.client
            #expect(try await pair.idleCount(of: node) == 1)
            let left = try await pair.idleCount(of: node) { set in
                for _ in 0..<IdleConnectionSet.inboundSeconds { set.tick() }
            }
            #expect(left == 0)
            try await pair.firewall.record.until { $0.closed == 1 }
            try await pair.expectResponse(to: [2])
            #expect(await pair.server.service.report().traffic.allSatisfy { $0.outcome != "failed" || $0.packets == 0 })
        }
    }

    @Test("silent strangers do not evict a member's idle connection")
    func strangers() async throws {
        try await self.withPair { pair in
            try await pair.expectResponse(to: [1])
            let port = try #require(try await pair.server.service.boundAddress.port)
            var streams: [RawGossipConnection] = []
            for _ in 0...GossipTCPServer.maxConnections {
                streams.append(try await RawGossipConnection.connect(to: .init(host: "127.0.0.1", port: port)))
            }
            try await streams[0].isClosed.until { $0 }
            #expect(try await pair.idleCount(of: pair.server) == 1)
            for stream in streams { await stream.close() }
        }
    }
}
