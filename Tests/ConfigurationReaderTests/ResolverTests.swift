import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite("The resolver section") struct ResolverTests {
    private func resolver(_ text: String) throws -> Configuration.ResolverSettings {
        try load(Sample.root("resolver: \(text)")).resolver
    }

    @Test func systemNameServersAreTheDefault() throws {
        let resolver = try load(Sample.minimal).resolver
        #expect(resolver.nameServers == [] && resolver.timeout == nil)
        #expect(resolver.ttlRange == .seconds(1)...(.seconds(10)))
        #expect(
            resolver.staleRetention.afterEmptyAnswer == .seconds(60)
                && resolver.staleRetention.afterLookupFailure == .seconds(86_400)
        )
    }

    @Test func theServerPortIsOptional() throws {
        let servers = try resolver(#"{servers: [10.0.0.2, "10.0.0.2:8600", "fd00::2", "[fd00::2]:54"]}"#).nameServers
        #expect(servers.map(\.text) == ["10.0.0.2:53", "10.0.0.2:8600", "[fd00::2]:53", "[fd00::2]:54"])
        #expect(try resolver("{servers: 10.0.0.2}").nameServers.map(\.text) == ["10.0.0.2:53"])
    }

    @Test(arguments: [
        ("5s", 5_000, 5_000), ("{min: 500ms}", 500, 10_000), ("{max: 1m}", 1_000, 60_000), ("{max: 200ms}", 200, 200),
        ("{min: 30s}", 30_000, 30_000), ("{min: 2s, max: 3s}", 2_000, 3_000),
    ])
    func intervalIsADurationOrARange(text: String, least: Int, most: Int) throws {
        let interval = try resolver("{interval: \(text)}").ttlRange
        #expect(interval == .milliseconds(least)...(.milliseconds(most)))
    }

    @Test func holdIsADurationOrAMapping() throws {
        var hold = try resolver("{hold: 5m, timeout: 250ms}").staleRetention
        #expect(hold.afterEmptyAnswer == .seconds(300) && hold.afterLookupFailure == .seconds(300))
        hold = try resolver("{hold: {empty: 0s}}").staleRetention
        #expect(hold.afterEmptyAnswer == .zero && hold.afterLookupFailure == .seconds(86_400))
        #expect(try resolver("{timeout: 250ms}").timeout == .milliseconds(250))
    }

    @Test(arguments: [
        (
            "{servers: dns.example.com}",
            "servers: must be the IP address of a name server, with or without a port, got dns.example.com; "
                + "a host and a port are needed, such as 10.0.0.2:53"
        ),
        (
            #"{servers: "dns.example.com:53"}"#,
            "servers: must be the IP address of a name server, with or without a port, got \"dns.example.com:53\"; "
                + "host names are not resolved here; write an IP address"
        ),
        (
            #"{servers: "unix:/run/dns"}"#,
            "servers: must be the IP address of a name server, with or without a port, got \"unix:/run/dns\"; "
                + "name servers cannot use Unix sockets; write an IP address and a port"
        ),
        ("{servers: []}", "servers: must be a list of name servers, got an empty list"),
        ("{interval: {min: 10s, max: 5s}}", "interval.max: must be at least as long as 'min', got 5s"),
        ("{interval: 5}", "interval: must be a duration such as 250ms, 5s, 2m or 1h, got 5; add a unit, such as 5s"),
        ("{interval: 0s}", "interval: must be 100ms to 24h, got 0s"),
        ("{hold: {empty: 721h}}", "hold.empty: must be 0s to 720h, got 721h"),
        ("{timeout: 1m}", "timeout: must be 100ms to 30s, got 1m"),
        ("{nameservers: 10.0.0.2}", "nameservers: unknown key; did you mean \"servers\"?"),
    ])
    func errorsIncludeARemedy(text: String, error: String) {
        let found = failures(of: Sample.root("resolver: \(text)"))
        #expect(found.count == 1 && found.first?.hasSuffix(" error: resolver.\(error)") == true, "\(found)")
    }
}
