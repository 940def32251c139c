import Caching
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import EventLoops
@testable import Proxy

/// The ways in which an application announces a change.
@Suite(.sockets) struct CachePurgeTests {
    /// Returns a site that has stored `/news/1`, and whose clients connect from 192.0.2.1.
    private func site(purgeFrom last: UInt8? = 1, isBehindProxy: Bool = false) throws -> CachedSite {
        let site = try CachedSite {
            $0.listeners[0].purgeClients = last.map { [.network(bytes: [192, 0, 2, $0], prefix: 32)] } ?? []
            if !isBehindProxy { $0.listeners[0].trustedProxies = [] }
        }
        try site.send(to: "GET /news/1")
        try site.respond()
        return site
    }

    /// Returns the status of a `PURGE`, and what became of the page.
    private func purge(_ target: String, _ line: String = "", at site: CachedSite) throws -> String {
        let status = try site.send(line.isEmpty ? "" : line + "\r\n", to: "PURGE \(target)").text.prefix(12).suffix(3)
        return try "\(status) \(site.send(to: "GET /news/1").text.isEmpty ? "gone" : "kept")"
    }

    @Test(arguments: [("192.0.2.1, 10.0.0.2", "403 kept"), ("192.0.2.1, 10.0.0.2, 10.0.0.3", "200 gone")])
    func aListShorterThanTheHopCountNamesNoClient(list: String, result: String) throws {
        let site = try CachedSite {
            $0.listeners[0].purgeClients = [.network(bytes: [192, 0, 2, 1], prefix: 32)]
            $0.listeners[0].trustedHops = 3
        }
        try site.send(to: "GET /news/1")
        try site.respond()
        #expect(try purge("/news/1", "X-Forwarded-For: \(list)", at: site) == result)
    }

    @Test func targets() throws {
        let results = [
            "200 gone": ["/news/1", "/news/1/?a", "https://a/news/1", "/news/*", "/news/.*", "/.*"],
            "200 kept": ["/news", "/new/*", "http://b/news/1", "/C++_(language)"],
            "400 kept": ["/news*", "/news.*", "/*/1", "/news/.+", "/news/[0-9]", "/(news)/.*", "/news/1$"],
        ]
        for (expected, targets) in results {
            for target in targets { #expect(try purge(target, at: site()) == expected, "\(target)") }
        }
        #expect(try purge("/news/.*", "X-Purge-Method: regex", at: site()) == "200 gone")
    }

    @Test func headers() throws {
        let results = [
            "200 gone": ["X-Purge-Method: default", "X-Purge-Key: secret", "X-Datadog-Tags: a"],
            "400 kept": [
                "X-Purge-Method: regex", "X-Purge-Method: tags", "X-Magento-Tags-Pattern: .*", "xkey-purge: a",
            ],
            "403 kept": ["X-Forwarded-For: 192.0.2.1", "Forwarded: for=a", "X-Real-IP: 203.0.113.1", "Via: 1.1 cdn"],
        ]
        for (expected, lines) in results {
            for line in lines { #expect(try purge("/news/1", line, at: site()) == expected, "\(line)") }
        }
    }

    @Test func clients() throws {
        #expect(try purge("/*", at: site(purgeFrom: 2)) == "403 kept")
        for last: UInt8 in [1, 2] {
            let proxied = try site(purgeFrom: last, isBehindProxy: true)
            for line in [
                "X-Forwarded-For: 192.0.2.\(last), 192.0.2.3", "X-Forwarded-For: unknown", "X-Real-IP: 192.0.2.2",
            ] {
                #expect(try purge("/*", line, at: proxied) == "403 kept", "\(line)")
            }
            #expect(try purge("/*", "X-Forwarded-For: 192.0.2.\(last)", at: proxied) == "200 gone")
        }
        let forwarding = try site(purgeFrom: nil)
        try forwarding.send(to: "PURGE /*")
        #expect(try forwarding.respond().text.hasPrefix("PURGE /* "))
    }

    @Test(arguments: ["", "?utm=1", "?utm=2", "?ajax"]) func aChangeDeletesTheURLThatTheBackendSees(query: String)
        throws
    {
        let site = try CachedSite(", rewrite: {query: {remove: [utm]}}")
        try site.send(to: "GET /?utm=1")
        try site.respond()
        try site.send(to: "POST /\(query)")
        try site.respond()
        #expect(try site.isHit() == (query == "?ajax"))
    }

    /// Sends a POST that its client cancels, to a pool that uses groups, and returns the backend's connection.
    private func cancelEdit(at site: CachedSite) throws -> FakeConnection {
        try site.fill("Cache-Groups: \"a\"\r\n")
        let editor = try site.send(to: "POST /save")
        let backend = try site.reply()
        editor.close()
        site.harness.settle()
        try #require(!backend.isClosed)
        return backend
    }

    @Test(arguments: [429, 503], [false, true]) func aCancelledEditKeepsItsSlots(status: Int, responds: Bool) throws {
        let site = try CachedSite(
            status == 429 ? ", client_limit: {connections: 1}" : "",
            listener: status == 503 ? "max_requests: 1" : ""
        ) { $0.listeners[0].trustedProxies = [] }
        let backend = try cancelEdit(at: site)
        let excess = try site.send(to: "POST /save")
        site.harness.advanceTime(.milliseconds(100))
        #expect(excess.text.hasPrefix("HTTP/1.1 \(status)"))
        if responds { backend.send("HTTP/1.1 204 X\r\n\r\n") } else { site.harness.advanceTime(.seconds(11)) }
        site.harness.settle()
        #expect(try site.send(to: "POST /save").text.isEmpty && site.fetches == 1)
    }

    @Test func aCancelledEditGivesWayToAQueuedRequest() throws {
        let site = try CachedSite { $0.pools[0].backends[0].maxConnections = 1 }
        let backend = try cancelEdit(at: site)
        try site.send(to: "GET /other")
        site.harness.advanceTime(.milliseconds(1_200))
        #expect(backend.isClosed && site.fetches == 1)
    }

    @Test func anEvictedEditEnds() throws {
        let site = try CachedSite(listener: "max_requests: 1")
        try site.fill("Cache-Groups: \"a\"\r\n")
        let editor = try site.send(to: "POST /save")
        let backend = try site.reply()
        editor.finish()
        try site.send(to: "POST /save")
        #expect(backend.isClosed && site.fetches == 1)
    }

    @Test(arguments: ["in time", "late", "no groups", "abort_on_close", "gRPC"])
    func aCancelledEditStillPurges(circumstance: String) throws {
        let site = try CachedSite(pool: ", abort_on_close: \(circumstance == "abort_on_close")")
        try site.fill("Cache-Control: max-age=99\r\n" + (circumstance == "no groups" ? "" : "Cache-Groups: \"a\"\r\n"))
        let editor = SimulatedHTTP2Peer(try site.harness.client(), isServer: false)
        let start = [(":method", "POST"), (":scheme", "http"), (":path", "/save"), (":authority", "a")]
        let type = circumstance == "gRPC" ? "application/grpc" : "text/plain"
        _ = editor.request(TestHeaderList(start + [("content-type", type)]), body: nil)
        site.harness.settle()
        let backend = try site.reply()
        editor.reset(1)
        site.harness.settle()
        site.harness.advanceTime(circumstance == "late" ? .milliseconds(10_200) : .seconds(9))
        #expect(backend.isClosed == (circumstance != "in time"))
        guard !backend.isClosed else { return }
        backend.send("HTTP/1.1 200 OK\r\nCache-Group-Invalidation: \"a\"\r\nContent-Length: 9\r\n\r\n")
        site.harness.settle()
        #expect(try backend.isClosed && !site.isHit())
    }
}
