import ApusConfiguration
import TestTraits
import Testing

@testable import Discovery

/// Tests `/etc/hosts`, `/etc/resolv.conf` and the system resolver fallback.
@Suite(.sockets) struct SystemFileTests {
    private static func server() throws -> TestNameServer {
        try TestNameServer { question, _ in
            question.name.hasSuffix("known.test") && question.type == 1
                ? .records([.a(question.name, [10, 0, 0, 7])]) : .nothing(code: 3)
        }
    }

    @Test func hostsFileWinsAndIsReloaded() async throws {
        let server = try Self.server()
        let site = try ResolverFixture([server], hosts: "# none\n10.0.0.1 one App # two\n::5\tapp\nx app\n")
        #expect(await site.addresses(of: "app") == .foundLocally(addresses("::5", "10.0.0.1"), lifetime: .zero))
        #expect(server.receivedQueries == [])
        try site.write("hosts", "10.0.0.2 app\n")
        #expect(await site.addresses(of: "APP.") == .foundLocally(addresses("10.0.0.2"), lifetime: .zero))
    }

    @Test(arguments: [
        ("", "::1", "127.0.0.1"), ("127.0.0.1 localhost\n", "::1", "127.0.0.1"),
        ("127.0.0.3 localhost\n::1 localhost", "::1", "127.0.0.3"),
    ])
    func localhostHasBothFamilies(hosts: String, ipv6: String, ipv4: String) async throws {
        let site = try ResolverFixture([Self.server()], hosts: hosts)
        #expect(await site.addresses(of: "localhost") == .foundLocally(addresses(ipv6, ipv4), lifetime: .zero))
    }

    @Test func usesSearchDomains() async throws {
        let server = try Self.server()
        let site = try ResolverFixture([server], file: "search other.test known.test\n")
        let found = DiscoveryResult.found(addresses("10.0.0.7"), lifetime: .seconds(60))
        #expect(await site.addresses(of: "app") == found)
        #expect(server.receivedQueries.filter { $0.type == 1 }.map(\.name) == ["app.other.test", "app.known.test"])
        try site.write("resolv.conf", "search known.test\n")
        #expect(await site.addresses(of: "web") == found)
        #expect(server.receivedQueries.last?.name == "web.known.test")
    }

    @Test func otherServersAreQueriedAfterAReload() async throws {
        let site = try ResolverFixture([Self.server()])
        let other = try TestNameServer { question, _ in
            question.type == 1 ? .records([.a("known.test", [10, 0, 0, 8])]) : .nothing()
        }
        #expect(
            await site.addresses(of: "known.test") == .found(addresses("10.0.0.7"), lifetime: .seconds(60))
        )
        var settings = Configuration.ResolverSettings()
        settings.nameServers = [other.endpoint]
        site.resolver.apply(settings)
        #expect(
            await site.addresses(of: "known.test") == .found(addresses("10.0.0.8"), lifetime: .seconds(60))
        )
    }

    @Test func fallsBackToSystemResolver() async throws {
        let site = try ResolverFixture([Self.server()]) {
            $0 == "printer.local" ? addresses("10.0.0.3", "fe80::3%eth0") : []
        }
        let found = await site.addresses(of: "printer.local")
        #expect(found == .foundLocally(addresses("fe80::3%eth0", "10.0.0.3"), lifetime: .seconds(5)))
        _ = await site.addresses(of: "known.test")
        #expect(site.systemQueries.all == ["printer.local"])
    }
}
