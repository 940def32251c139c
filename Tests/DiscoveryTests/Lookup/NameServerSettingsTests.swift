import TestTraits
import Testing

@testable import Discovery

/// Checks that resolv.conf(5) is parsed as the system resolver parses it.
@Suite(.sockets) struct NameServerSettingsTests {
    @Test func parsesResolvConf() {
        let text = """
            # one
            ; two
            nameserver 10.0.0.2
            nameserver fd00::2
            nameserver fe80::2%eth0
            nameserver dns.example.com
             nameserver 10.0.0.9
            domain old.example
            search default.svc.cluster.local svc.cluster.local. .
            options ndots:5 timeout:3 attempts:4 rotate use-vc edns0
            """
        let settings = NameServerSettings(text)
        #expect(settings.servers == ["10.0.0.2:53", "[fd00::2]:53", "[fe80::2%eth0]:53"])
        #expect(settings.searchDomains == ["default.svc.cluster.local", "svc.cluster.local"])
        #expect(settings.ndots == 5 && settings.timeoutPerServer == .seconds(3) && settings.attemptsPerServer == 4)
        #expect(settings.rotatesServers && settings.usesTCP)
    }

    @Test func defaultsToLocalhost() {
        let settings = NameServerSettings("", host: "lb-1.example.com")
        #expect(settings.servers == ["127.0.0.1:53"] && settings.searchDomains == ["example.com"])
        #expect(settings.ndots == 1 && settings.timeoutPerServer == .seconds(1) && settings.attemptsPerServer == 2)
        #expect(!settings.rotatesServers && !settings.usesTCP)
    }

    @Test func optionsKeepTheSystemsLimits() {
        let settings = NameServerSettings("options ndots:99 timeout:0 attempts:99 ndots\n")
        #expect(settings.ndots == 15 && settings.timeoutPerServer == .seconds(1) && settings.attemptsPerServer == 5)
    }

    @Test func theEnvironmentWins() {
        let settings = NameServerSettings(
            "search a.test\noptions ndots:2\n",
            searchDomains: "b.test c.test",
            options: "ndots:3"
        )
        #expect(settings.searchDomains == ["b.test", "c.test"] && settings.ndots == 3)
    }

    @Test(arguments: [
        ("app", ["app.a.test", "app.b.test", "app"]), ("app.web", ["app.web.a.test", "app.web.b.test", "app.web"]),
        ("app.web.x", ["app.web.x", "app.web.x.a.test", "app.web.x.b.test"]), ("app.", ["app"]),
    ])
    func shortNamesAreLookedForInDomainsFirst(name: String, candidates: [String]) {
        let settings = NameServerSettings("search a.test b.test\noptions ndots:2\n")
        #expect(settings.searchCandidates(for: name) == candidates)
    }
}
