import Caching
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import EventLoops
@testable import Proxy

@Suite(.sockets) struct CacheScriptTests {
    @Test func hitsServeRangesAndConditions() throws {
        let (site, body) = (try CachedSite(), (0..<30_000).map { "\($0)," }.joined())
        try site.fill("ETag: W/\"1\"\r\n", body: body)
        let part = MarkingBackend.parse(try site.send("Range: bytes=65530-165000\r\n").text)
        let isSame = part.body.utf8.elementsEqual(body.utf8.prefix(165_001).dropFirst(65_530))
        #expect(isSame && part.headers["content-range"] == "bytes 65530-165000/168890")
        let requests = [
            "If-None-Match: \"1\"", "If-Match: *", "Range: bytes=200000-", "Range: bytes=0-1\r\nIf-Range: W/\"1\"",
        ]
        #expect(
            try requests.map { try site.send($0 + "\r\n").text.prefix(12).suffix(3) } == ["304", "200", "416", "200"]
        )
        #expect(try site.send(to: "HEAD /").text.hasSuffix("\r\n\r\n") && site.fetches == 0)
    }

    @Test(arguments: [
        "\r\nuntil close", "Content-Length: 9\r\n\r\ncut", "Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n",
        "Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\nSum: 1\r\n\r\n",
    ])
    func doubtfulBodiesAreNotShared(rest: String) throws {
        let site = try CachedSite()
        for _ in 0..<3 { try site.send() }
        try site.reply(parts: "HTTP/1.1 200 OK\r\nConnection: close\r\n\(rest)").finish()
        site.harness.settle()
        #expect(site.fetches == 2)
    }

    @Test func unshareableResponsesAreNotSerialized() throws {
        let site = try CachedSite()
        let first = try site.send()
        try site.respond("Set-Cookie: a=b\r\n")
        for _ in 0..<3 { try site.send("If-None-Match: \"own\"\r\n") }
        #expect(first.text.contains("apus; fwd=miss; detail=set-cookie\r\n") && site.fetches == 3)
        #expect(try site.respond().text.contains("\"own\"") && site.isHit())
    }

    @Test func eventStreamsDoNotWait() throws {
        let site = try CachedSite()
        for _ in 0..<2 { try site.send("Accept: text/event-stream\r\n") }
        #expect(site.fetches == 2)
    }

    @Test(arguments: [
        "X-Forwarded-Host: shop.example, b\r\n", "Forwarded: for=203.0.113.1;host=shop.example\r\n",
        "X-Forwarded-For: 203.0.113.1\r\nForwarded: Host=\"shop.example\"\r\n",
    ])
    func purgesFindTheHostThatAProxyReports(lines: String) throws {
        let site = try CachedSite()
        try site.send(lines)
        try site.respond()
        for host in ["other.example", "shop.example"] {
            site.harness.server.purgeCache([.url(host: host, target: "/")])
            #expect(try site.send(lines).text.isEmpty == (host == "shop.example"))
        }
    }

    @Test(arguments: ["X-Forwarded-Host: b\r\n", "X-Forwarded-User: b\r\n", "Forwarded: host=b\r\n"])
    func headersThatAProxyOnlyPassesOnDoNotSplitTheKey(line: String) throws {
        let site = try CachedSite { $0.listeners[0].trustedHeaders = [] }
        try site.fill()
        #expect(try !site.send("X-Forwarded-For: 203.0.113.1\r\n\(line)").text.isEmpty)
    }

    @Test func aProxyHeaderIsPartOfTheKey() throws {
        let site = try CachedSite(pool: ", send_proxy: v1")
        try site.fill()
        #expect(try site.isHit())
        try site.harness.reload(CachedSite.configuration(""))
        #expect(try !site.isHit())
    }

    @Test(arguments: [4, 6]) func nobodyWaitsForABodyThatWasTooSlow(seconds: Int) throws {
        let site = try CachedSite()
        try site.send()
        let backend = try site.reply(parts: "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
        site.harness.advanceTime(.seconds(seconds))
        backend.send("0\r\n\r\n")
        site.harness.settle()
        for _ in 0..<2 { try site.send() }
        #expect(site.fetches == (seconds == 4 ? 1 : 2))
    }

    @Test(arguments: ["", "Cookie: a=b\r\n"], ["public, max-age=9", "no-cache", "private"])
    func validatorsAreRemovedOnlyToFillTheCache(cookie: String, control: String) throws {
        let site = try CachedSite()
        let kept = try (0..<2).map { _ in
            try site.send("\(cookie)If-None-Match: \"own\"\r\n")
            return try site.respond("ETag: \"own\"\r\nCache-Control: \(control)\r\n", status: 304, body: "").text
                .contains("own")
        }
        #expect(kept == [true, !cookie.isEmpty || !control.hasPrefix("public")])
    }

    @Test(arguments: [0, 2], [200, 503]) func onlyABackendFailsAPrecondition(age: Int, status: Int) throws {
        let site = try CachedSite()
        try site.fill("ETag: \"1\"\r\n")
        site.harness.advanceTime(.seconds(age))
        let client = try site.send("If-Match: \"2\"\r\n")
        #expect(
            try site.respond(status: status).text.contains("If-Match") && client.text.hasPrefix("HTTP/1.1 \(status)")
        )
    }

    @Test(arguments: ["0-1", "0-0,2-2", "9-", "0-1\r\nIf-Range: \"2\""]) func otherRangesGoToTheBackend(range: String)
        throws
    {
        let site = try CachedSite()
        try site.fill("Accept-Ranges: bytes\r\nETag: \"1\"\r\n")
        try site.send("Range: bytes=\(range)\r\n")
        #expect(site.fetches == (range == "0-1" ? 0 : 1))
    }

    @Test(arguments: ["text/html", "image/png"]) func pagesVaryByCredentialNames(type: String) throws {
        let site = try CachedSite()
        try site.send("Cookie: a=1; b=1\r\n")
        try site.respond("Cache-Control: s-maxage=9\r\nContent-Type: \(type)\r\n")
        #expect(try site.send("Cookie: b=2\r\ncookie: a=2\r\nUser-Agent: x\r\n").text.hasSuffix("page"))
        for other in ["a=1", "a=1; b=", "a=1; b=1; c=1", "a=1; b=1\r\nX-Token: 1"] {
            #expect(try site.send("Cookie: \(other)\r\n").text.isEmpty == (type == "text/html"), "\(other)")
        }
    }

    @Test(arguments: ["", "Vary: Cookie\r\n"]) func visitorsSharePagesWhateverTheirAnalyticsCookies(vary: String) throws
    {
        let site = try CachedSite()
        try site.send("Cookie: _ga=1\r\n")
        try site.respond("Cache-Control: s-maxage=9\r\n\(vary)")
        #expect(try site.send("Cookie: _gid=2; _fbp=3\r\n").text.hasSuffix("page") == vary.isEmpty)
        #expect(try site.send("Cookie: _ga=1; _gateway_session=1\r\n").text.isEmpty)
        #expect(try site.send().text.isEmpty)
    }

    @Test(arguments: [400, 408, 413, 414, 431, 401, 403, 404, 410]) func onlyAWithdrawalDeletesAPage(status: Int) throws
    {
        let site = try CachedSite()
        try site.fill()
        site.harness.advanceTime(.seconds(2))
        try site.fill(status: status, body: "")
        let client = try site.send()
        try site.respond(status: 503, body: "")
        #expect(client.text.hasSuffix("page") != [401, 403, 404, 410].contains(status))
    }

    @Test(arguments: [400, 408, 413, 414, 431], [false, true])
    func aRequestErrorEndsWaitingOnlyForAnUnknownPage(status: Int, isKnown: Bool) throws {
        let site = try CachedSite()
        if isKnown { try site.fill() }
        site.harness.server.purgeCache([.all])
        try site.fill(status: status)
        for _ in 0..<3 { try site.send() }
        #expect(site.fetches == (isKnown ? 1 : 3))
    }

    @Test(arguments: [110, 130]) func pollsFillTheCacheOnceAMarkHasExpired(seconds: Int) throws {
        let site = try CachedSite()
        try site.fill("Cache-Control: private\r\n")
        site.harness.advanceTime(.seconds(seconds))
        try site.send("If-None-Match: \"own\"\r\n")
        try site.respond("Cache-Control: max-age=9\r\n", status: 304, body: "")
        try site.send("If-None-Match: \"own\"\r\n")
        #expect(try site.respond().text.contains("own") == (seconds == 110))
    }

    @Test(arguments: ["", "If-None-Match: \"1\"\r\n"], [0, 4])
    func aBare304EndsWaitingOnlyForConditionalRequests(lines: String, waiters: Int) throws {
        let site = try CachedSite(", cache: {ttl: {404: 1s}}")
        try site.send("If-None-Match: \"1\"\r\n")
        for _ in 0..<waiters { try site.send(lines) }
        try site.respond("ETag: \"1\"\r\n", status: 304, body: "")
        for _ in waiters..<4 { try site.send(lines) }
        #expect(site.fetches == (lines.isEmpty ? 1 : 4))
        try site.respond("Cache-Control: max-age=9\r\n")
        #expect(try site.isHit())
    }

    @Test func aHungFetchIsNoFailureYet() throws {
        let site = try CachedSite()
        try site.fill()
        site.harness.advanceTime(.seconds(2))
        let clients = try (0..<2).map { _ in try site.send() }
        try site.reply()
        site.harness.advanceTime(.seconds(6))
        #expect(try [clients[1], site.send()].allSatisfy { $0.text.contains("detail=stale") })
        #expect(site.fetches == 0 && site.harness.pool.metrics.hiddenFailures == 0)
    }

    @Test(arguments: 0..<3) func anyOfTheRepeatedFetchesServesAllWaiters(winner: Int) throws {
        let site = try CachedSite()
        try site.fill()
        site.harness.server.purgeCache([.all])
        let clients = try (0..<9).map { _ in try site.send() }
        let backends = try (0..<3).map { round in
            if round > 0 { site.harness.advanceTime(.milliseconds(5_200)) }
            #expect(site.fetches == 1)
            return try site.reply()
        }
        backends[winner].send("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nnew")
        site.harness.settle()
        #expect(clients.count { $0.text.hasSuffix("new") } == 7 && site.fetches == 0)
    }

    @Test func aSlowBodyEndsTheWaitForAKnownPage() throws {
        let site = try CachedSite()
        try site.fill()
        site.harness.server.purgeCache([.all])
        for _ in 0..<4 { try site.send() }
        try site.reply(parts: "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nn")
        site.harness.advanceTime(.milliseconds(5_200))
        #expect(site.fetches == 3)
    }

    @Test func aBodyIsEvictedOnlyAfterItsDownload() throws {
        let (site, body) = (try CachedSite(), String(repeating: "x", count: 400_000))
        let store = site.harness.server.listenerResources.cache.store
        try site.send(to: "GET /file")
        try site.respond(body: body)
        let client = try site.harness.client()
        client.pause()
        client.send("GET /file HTTP/1.1\r\nHost: a\r\n\r\n")
        site.harness.settle()
        store.memory.capacity = 100_000
        #expect(!store.shrink() && store.counts.entries == 1)
        client.close()
        site.harness.settle()
        #expect(store.shrink() && store.counts.entries == 0)
    }

    @Test(arguments: ["Content-Length: 1\r\n\r\na", "Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n"])
    func aSmallHitIsCompressedLikeItsMiss(rest: String) throws {
        let site = try CachedSite(", compression: true")
        let clients = try (0..<2).map { _ in try site.send("Accept-Encoding: gzip\r\n") }
        try site.reply(parts: "HTTP/1.1 200 OK\r\nContent-Type: text/html\r\n\(rest)")
        #expect(
            clients.allSatisfy { $0.text.contains("200 OK") && $0.text.contains("gzip") == rest.contains("chunked") }
        )
    }

    @Test func waitingEndsAndUsesUpNoTimeout() throws {
        let site = try CachedSite(", timeouts: {request: 7s}")
        try site.send()
        try site.harness.accept()
        let waiter = try site.send()
        site.harness.advanceTime(.milliseconds(4_900))
        #expect(site.fetches == 0)
        site.harness.advanceTime(.milliseconds(200))
        let backend = try site.reply()
        site.harness.advanceTime(.seconds(3))
        backend.send("HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\npage")
        site.harness.settle()
        #expect(waiter.text.hasSuffix("page"))
    }

    @Test(arguments: [false, true]) func theFirstClientHoldsNobodyUp(leaves: Bool) throws {
        let site = try CachedSite(pool: ", abort_on_close: true")
        let (first, waiter) = (try site.send(), try site.send())
        if leaves { first.finish() } else { first.pause() }
        try site.reply(parts: "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\np", "a", "ge")
        #expect(waiter.text.hasSuffix("page") && site.fetches == 0)
    }

    @Test func fetchesWithoutAClientAreBounded() throws {
        let site = try CachedSite()
        try site.send("Cookie: a=b\r\n").close()
        site.harness.settle()
        #expect(site.harness.inFlight == [0])
        for page in 0..<130 { try site.send(to: "GET /\(page)").close() }
        site.harness.settle()
        #expect(site.harness.inFlight == [128] && site.harness.worker.clientCount == 0)
        site.harness.worker.beginDraining()
        site.harness.settle()
        #expect(site.harness.heldResources == [])
    }

    @Test func aCookieInARevalidationReachesOnlyItsClient() throws {
        let site = try CachedSite()
        try site.fill("ETag: \"1\"\r\n")
        site.harness.advanceTime(.seconds(2))
        let (first, waiter) = (try site.send(), try site.send())
        try site.respond("Set-Cookie: a=b\r\n", status: 304, body: "")
        #expect(first.text.contains("Set-Cookie: a=b") && first.text.hasSuffix("page"))
        #expect(waiter.text.isEmpty && site.fetches == 1)
    }

    @Test func staleResponsesHideAndCountFailures() throws {
        let site = try CachedSite()
        try site.fill()
        site.harness.advanceTime(.seconds(2))
        let first = try site.send()
        try site.respond(status: 429)
        #expect(try [first, site.send()].allSatisfy { $0.text.contains("detail=stale") } && site.fetches == 0)
        site.harness.advanceTime(.seconds(1))
        for _ in 0..<2 { try site.send() }
        #expect(site.fetches == 1 && site.harness.pool.metrics.hiddenFailures == 4)
        try site.respond(status: 403)
        #expect(try site.send().text.isEmpty)
    }

    @Test func onlyAChangedRouteLosesItsResponses() throws {
        let site = try CachedSite()
        try site.fill()
        try site.harness.reload(
            CachedSite.configuration(", timeouts: {idle: 9s}", before: "{match: {host: b}, pool: main}, ")
        )
        #expect(try site.isHit())
        try site.harness.reload(CachedSite.configuration(", match: {host: a}"))
        #expect(try !site.isHit())
    }

    @Test func storedErrorsGetTheErrorPage() throws {
        let site = try CachedSite(", intercept_errors: [404]")
        try site.fill("Cache-Control: max-age=9\r\n", status: 404)
        #expect(try site.send().text.hasSuffix("404 Not Found\n"))
    }

    @Test(arguments: ["a", "b"], ["shop", "blog"]) func applicationsPurgeTheirHostAndTenant(
        host: String,
        namespace: String
    ) throws {
        let site = try CachedSite {
            ($0.pools[0].origin, $0.pools[1].origin) = ("ingress shop/web", "ingress \(namespace)/editor")
        }
        try site.fill("Cache-Groups: \"news\"\r\n")
        try site.send(to: "POST /edit", host: host)
        try site.respond("Cache-Group-Invalidation: \"news\"\r\n")
        #expect(try site.isHit() == (host != "a" || namespace != "shop"))
    }

    @Test(arguments: [200, 403]) func successfulChangesDeleteTheirURL(status: Int) throws {
        let site = try CachedSite()
        try site.fill()
        try site.send(to: "DELETE /")
        try site.respond(status: status)
        #expect(try site.isHit() == (status == 403))
    }

    @Test(arguments: [70, 82]) func theCacheGivesWayToTheNode(percent: Int) throws {
        let site = try CachedSite()
        try site.fill()
        _ = SimulatedMemory(site.harness, mebibytes: 64, percent: percent)
        #expect(try site.isHit() == (percent == 70))
    }
}
