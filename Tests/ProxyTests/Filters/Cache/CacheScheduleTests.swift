import Glibc
import TestTraits
import Testing

/// Runs each drawn ``CacheSchedule`` with and without the cache; `APUS_SIMULATION_SEEDS` sets their number.
@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct CacheScheduleTests {
    @Test func schedules() throws {
        var (statuses, saved, backgroundTicks) = (Set<String>(), 0, 0)
        let usual = Simulations.areComplete ? 40 : 4
        let count = getenv("APUS_SIMULATION_SEEDS").flatMap { Int(String(cString: $0)) } ?? usual
        for seed in 0..<count {
            let cached = try CacheSchedule(seed: seed, isCached: true)
            let plain = try CacheSchedule(seed: seed, isCached: false)
            for (visit, control) in zip(cached.visits, plain.visits) where visit.leavesAt == nil {
                let context: Comment = "seed \(seed), \(visit.page) at tick \(visit.tick)"
                let (response, expected) = (visit.response(), control.response())
                #expect(violation(in: response, to: visit, of: cached) == nil, context)
                #expect(violation(in: expected, to: control, of: plain) == nil, "without the cache: \(context)")
                guard let response, response.status == 200 else { continue }
                statuses.insert(response.headers["cache-status"] ?? "")
                if let expected, expected.status == 200 { #expect(response.comparable == expected.comparable, context) }
            }
            #expect(cached.violations == [], "seed \(seed)")
            saved += plain.fetches - cached.fetches
            backgroundTicks += cached.backgroundTicks
        }
        guard count >= 40 else { return }
        for word in ["hit", "stale", "collapsed", "304", "credentials"] {
            #expect(statuses.contains { $0.hasSuffix(word) }, "\(word)")
        }
        #expect(saved > 100 && backgroundTicks > 20)
    }

    /// Returns the promise that a response breaks, if any.
    private func violation(in response: CacheVisit.Response?, to visit: CacheVisit, of run: CacheSchedule) -> String? {
        guard let response, response.status < 500, response.status != 429 else {
            return run.hasOutages ? nil : "a failure without an outage"
        }
        guard response.status < 400 else {
            return run.backend.rejectedVisits.contains(visit.id) ? nil : "an error that the backend did not send"
        }
        let tag = response.headers["etag"]
        guard let version = (visit.purgedVersion...run.backend.version).first(where: { tag == "\"\($0)\"" }) else {
            return "a purged version"
        }
        if visit.followsRollback, response.headers["x-pool"] != "stable" { return "a rejected revision's response" }
        let isUnchanged = visit.headers["if-none-match"] == tag
        guard response.status == 200 else { return isUnchanged ? nil : "a 304 for another version" }
        if isUnchanged, MarkingBackend.unstorablePages.contains(visit.page) { return "a needless body" }
        if visit.headers["if-match"] ?? tag != tag { return "an ignored precondition" }
        let marks = MarkingBackend.marks(visit.page, visit.headers.merging(["x-site": visit.site]) { $1 })
        if let other = marks.first(where: { !response.body.contains("|\($0)|") }) { return "not made for \(other)" }
        return response.body == MarkingBackend.body(marks, version: version) ? nil : "a damaged body"
    }
}
