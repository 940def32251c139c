import Caching
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import EventLoops
@testable import Proxy

@Suite(.sockets) final class CacheRolloutTests {
    private let site: CachedSite
    private var configuration: Configuration

    init() throws {
        (site, configuration) = (try CachedSite(), try CachedSite.configuration(""))
        try site.fill("Cache-Control: max-age=99\r\n")
    }

    private var hiddenFailures: UInt64 { site.harness.pool.metrics.hiddenFailures }

    /// Applies a revision that moves the pool, which begins on port 1.
    private func apply(port: Int, isRollback: Bool = false) throws {
        let (old, definitions) = (configuration, site.harness.server.poolDefinitions)
        configuration = try CachedSite.configuration("", port: port)
        definitions.beginChange()
        try site.harness.reload(configuration)
        definitions.endChange(from: old, to: configuration, isWatched: !isRollback, isRollback: isRollback)
    }

    @Test func onlyAWatchedChangeOfBackendsRefreshes() throws {
        try apply(port: 1)
        try site.harness.reload(CachedSite.configuration("", port: 4))
        #expect(try site.isHit())
        try apply(port: 3)
        #expect(try site.send().text.contains("detail=stale"))
        try site.respond()
        #expect(try site.isHit())
        try apply(port: 5)
        site.harness.server.poolDefinitions.endWatch()
        #expect(try site.isHit() && site.fetches == 0 && hiddenFailures == 0)
    }

    @Test(arguments: [false, true]) func aDeadPoolCountsOnlyAgainstItsOwnRevision(hangs: Bool) throws {
        try apply(port: 3)
        try site.send()
        if hangs { try site.reply() } else { try site.respond(status: 502) }
        site.harness.advanceTime(hangs ? .seconds(6) : .zero)
        #expect(try site.send().text.hasSuffix("page") && hiddenFailures == (hangs ? 1 : 2))
        try apply(port: 1, isRollback: true)
        #expect(try site.isHit())
        try apply(port: 4)
        try site.send()
        #expect(site.fetches == 1 && hiddenFailures == (hangs ? 1 : 2))
    }

    @Test func aRollbackPurgesAllDefinitionsThatItUndoes() throws {
        for port in [3, 4] {
            try apply(port: port)
            try site.send(to: "GET /\(port)")
            try site.respond()
        }
        try site.send(to: "GET /late")
        let late = try site.reply()
        try apply(port: 1, isRollback: true)
        late.send("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
        site.harness.settle()
        #expect(try ["/", "/3", "/4", "/late"].filter { try !site.send(to: "GET \($0)").text.isEmpty } == ["/"])
    }
}
