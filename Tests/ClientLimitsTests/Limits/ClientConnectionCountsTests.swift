import Base
import HTTPWire
import TestSupport
import Testing

@testable import ApusConfiguration
@testable import ClientLimits
@testable import ConfigurationReader
@testable import Routing

@Suite("Concurrent connections per client") struct ClientConnectionCountsTests {
    private static let key: UInt64 = 7 << 60

    /// One node's table in a cluster of `nodes`.
    private func table(of nodes: Int) -> ClientConnectionCounts {
        let table = ClientConnectionCounts()
        table.setClusterSize(nodes)
        return table
    }

    private func report(_ count: UInt32, requestsPeerCounts: Bool = true, key: UInt64 = key)
        -> ClientConnectionCounts.Report
    {
        .init(clientHash: key, connectionCount: count, requestsPeerCounts: requestsPeerCounts)
    }

    @Test("releasing a connection admits another, and idle clients are removed")
    func alone() {
        let table = ClientConnectionCounts()
        #expect((0..<4).map { _ in table.tryAcquire(Self.key, limit: 3) } == [true, true, true, false])
        #expect(table.tryAcquire(8 << 60, limit: 3))
        table.release(Self.key)
        #expect(table.tryAcquire(Self.key, limit: 3) && !table.tryAcquire(Self.key, limit: 3))
        for _ in 0..<3 { table.release(Self.key) }
        table.release(8 << 60)
        #expect(table.clientCount == 0)
        #expect(table.reportsForPeers(maxClients: 9).isEmpty)
    }

    @Test("remote counts apply until updated or until their node leaves")
    func others() {
        let table = self.table(of: 3)
        table.receive([self.report(2)], from: "b")
        table.receive([self.report(1)], from: "c")
        #expect(table.tryAcquire(Self.key, limit: 4) && !table.tryAcquire(Self.key, limit: 4))
        // Repeating a report changes nothing.
        table.receive([self.report(2)], from: "b")
        #expect(!table.tryAcquire(Self.key, limit: 4))
        table.receive([self.report(0)], from: "c")
        #expect(table.tryAcquire(Self.key, limit: 4) && !table.tryAcquire(Self.key, limit: 4))
        table.removeCounts(reportedByNode: "b")
        table.removeCounts(reportedByNode: "b")
        #expect(
            table.tryAcquire(Self.key, limit: 4) && table.tryAcquire(Self.key, limit: 4)
                && !table.tryAcquire(Self.key, limit: 4)
        )
        for _ in 0..<4 { table.release(Self.key) }
        _ = table.reportsForPeers(maxClients: 9)
        #expect(table.clientCount == 0)
    }

    @Test("a client is reported from half of a node's share, or on request")
    func reports() {
        let table = self.table(of: 2)
        for _ in 0..<4 { _ = table.tryAcquire(Self.key, limit: 20) }
        #expect(table.reportsForPeers(maxClients: 9).isEmpty)
        table.receive([self.report(9)], from: "b")
        #expect(table.reportsForPeers(maxClients: 9) == [self.report(4, requestsPeerCounts: false)])
        _ = table.tryAcquire(Self.key, limit: 20)
        #expect(table.reportsForPeers(maxClients: 9) == [self.report(5)])
        table.release(Self.key)
        #expect(table.reportsForPeers(maxClients: 9) == [self.report(4, requestsPeerCounts: false)])
        table.receive([self.report(3, requestsPeerCounts: false)], from: "b")
        #expect(table.reportsForPeers(maxClients: 9).isEmpty)
        // With more nodes a share is smaller.
        table.setClusterSize(3)
        #expect(table.reportsForPeers(maxClients: 9) == [self.report(4)])
    }

    @Test("a truncated report keeps the clients with the most connections")
    func bounded() {
        let table = self.table(of: 2)
        for client in 1...9 as ClosedRange<UInt64> {
            for _ in 0..<client { _ = table.tryAcquire(client << 58, limit: 9) }
        }
        #expect(table.reportsForPeers(maxClients: 3).map(\.connectionCount) == [7, 8, 9])
    }

    @Test("counts are per limit, survive a limit change, and skip exempt clients")
    func limiter() throws {
        let counts = ClientConnectionCounts()
        let generator = LimiterFactory(
            listenerName: "web",
            tokenBuckets: TokenBucketTable(setCount: 1),
            connectionCounts: counts
        )
        func enters(_ limit: Int, _ client: String, _ headers: String..., key: Pool.HashKey = .clientIP) throws -> Bool
        {
            let exempt = AddressRange.network(bytes: [10, 0, 0, 0], prefix: 8)
            let limiter = try #require(
                generator.makeLimiter(
                    ClientConcurrencyLimit(maxConnections: limit, clientKey: key, exemptAddresses: [exempt])
                )
            )
            let address = try #require(IPAddress(client))
            let outcome = Sample.withRequest(headers: headers) { parser, bytes in
                limiter.admit(RequestView(parser, bytes, client: EffectiveClientInfo(address: address)))
            }
            if case .rejected(let reason) = try #require(outcome) {
                #expect(reason == .clientLimit)
                return false
            }
            return true
        }
        #expect(try enters(2, "2001:db8::1") && enters(2, "2001:db8::2"))
        #expect(try !enters(2, "2001:db8::3") && enters(2, "2001:db8:0:1::3"))
        #expect(try enters(3, "2001:db8::3") && !enters(3, "2001:db8::3"))
        for _ in 0..<9 { #expect(try enters(1, "10.0.0.1")) }
        #expect(try enters(1, "192.0.2.1", "x-key: a", key: .header("x-key")))
        #expect(try !enters(1, "192.0.2.2", "x-key: a", key: .header("x-key")))
    }

    @Test("TCP listeners check the rate first, and HTTP listeners have no connection limits")
    func arrivals() throws {
        let yaml = """
            listeners:
              web: {address: "a:1", pool: p, client_limit: {connections: 1}}
              db:
                address: "127.0.0.1:2"
                protocol: tcp
                pool: p
                rate_limit: {connections: 3, per: 1h, key: client_ip}
                client_limit: {connections: 2}
            pools: {p: {backends: "b:1"}}
            """.replacing("a:1", with: "127.0.0.1:1")
        let listeners = try Configuration.load(yaml: yaml, file: "") { _ in nil }.listeners
        let limits = listeners.map { listener in
            L4ClientLimits(
                listener,
                factory: LimiterFactory(listenerName: listener.name, tokenBuckets: TokenBucketTable(setCount: 16))
            )
        }
        #expect(limits[0] == nil)
        func outcome(_ address: String) -> String {
            switch limits[1]?.admit(IPAddress(address), now: 1 << 50) {
            case .counted(let connection)?:
                if address.hasSuffix("9") { connection.release() }
                return "in"
            case .rejected(let reason)?: return "\(reason)"
            case .unlimited?, nil: return "free"
            }
        }
        #expect((0..<4).map { _ in outcome("192.0.2.1") } == ["in", "in", "clientLimit", "rateLimited"])
        #expect((0..<4).map { _ in outcome("192.0.2.9") } == ["in", "in", "in", "rateLimited"])
    }
}
