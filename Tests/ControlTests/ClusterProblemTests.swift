import Base
import Statistics
import Testing

@testable import Control

@Suite("The problems of a cluster")
struct ClusterProblemTests {
    private func overview(_ states: [BackendReport.State] = [.up], failures: UInt64 = 0) -> ClusterOverview {
        var (overview, pool, member) = (ClusterOverview(), PoolReport(), MemberReport())
        (pool.name, pool.traffic) = ("api", TrafficStats(requests: 600, failures: failures, inFlight: 0))
        for (index, state) in states.enumerated() {
            var backend = BackendReport()
            (backend.name, backend.state, backend.downReason) = ("b\(index)", state, state == .down ? "refused" : nil)
            backend.weight = 1
            if index == 0 { backend.traffic = pool.traffic }
            pool.backends.append(backend)
        }
        (member.name, member.ready) = ("lb-1", states.contains(.up))
        (overview.report.pools, overview.members) = ([pool], [member])
        return overview
    }

    private func lines(_ overview: ClusterOverview) -> [String] {
        ReportFormatter.problems(overview.findProblems()).dropLast()
    }

    @Test("drains and a few failures are no problem")
    func healthy() { #expect(lines(overview([.up, .draining], failures: 12)) == []) }

    @Test("each pool has at most one problem, which includes its effect on readiness")
    func pools() {
        #expect(
            lines(overview([.up, .down], failures: 300)) == [
                "error: 50% of the requests to api fail, most of them at b0; b1 of api is down: refused"
            ]
        )
        #expect(
            lines(overview([.down])) == ["error: api has no backend that is up, and no node is ready: b0 (refused)"]
        )
        #expect(
            lines(overview([.up, .down, .down, .down, .down])) == [
                "warning: 4 of 5 backends of api are down: b1 (refused), b2 (refused), b3 (refused) and 1 more"
            ]
        )
    }

    @Test("errors come first, and another member's rejected reload is named and escaped")
    func order() throws {
        var (overview, other) = (overview(), NodeReport())
        other.reloadFailures = [.init(sourceName: "", level: "warning", text: "rejected \u{1B}")]
        overview.report.add(
            try #require(BinaryPacker.decode(NodeReport.self, in: BinaryPacker.encode(other))),
            fromMember: "lb-2"
        )
        overview.members[0].state = .dead
        overview.report.certificates = [15, 2, 0].map {
            CertificateInUse(presentedBy: "listener web", file: "", expiryUnixSeconds: $0 * 86_400)
        }
        #expect(
            lines(overview) == [
                "error: the certificate of listener web has expired",
                "warning: lb-2 rejected \(TextSanitizer.sanitize("\u{1B}"))",
                "warning: lb-1 is dead",
                "warning: the certificate of listener web expires in 2d 0h",
            ]
        )
    }

    @Test("a pool without a usable backend says why each is unused")
    func unused() {
        var overview = overview([.up, .draining])
        overview.report.pools[0].backends[0].weight = 0
        #expect(
            lines(overview) == ["error: api has no backend that is up and has a weight: b0 (weight 0), b1 (draining)"]
        )
    }
}
