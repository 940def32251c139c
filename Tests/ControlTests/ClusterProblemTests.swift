import Base
import FoundationEssentials
import Statistics
import Testing

@testable import Control

@Suite("The problems of a cluster")
struct ClusterProblemTests {
    private func overview(_ states: [BackendReport.State] = [.up], failures: UInt64 = 0) -> ClusterOverview {
        var (overview, pool, member) = (ClusterOverview(), PoolReport(), MemberReport())
        (pool.name, pool.traffic) = ("api", TrafficStats(requests: 600, failures: failures, inFlight: 0))
        pool.failureWindow = window(failures: Int(failures), of: 600, endsWithFailure: false)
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
        #expect(lines(overview([])).first == "error: api has no backends")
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
        other.problems = [NodeProblem(.warning, .reload, "rejected \u{1B}")]
        overview.report.add(
            try #require(BinaryPacker.decode(NodeReport.self, in: BinaryPacker.encode(other))),
            fromMember: "lb-2"
        )
        overview.members[0].state = .dead
        overview.report.certificates = [15, 2, 0].map {
            CertificateInUse(presentedBy: "listener web", file: "/\($0).pem", expiryUnixSeconds: $0 * 86_400)
        }
        #expect(
            lines(overview) == [
                "error: the certificate of listener web has expired: /0.pem",
                "warning: lb-2 rejected \(TextSanitizer.sanitize("\u{1B}"))",
                "warning: lb-1 is dead",
                "warning: the certificate of listener web expires in 2d 0h: /2.pem",
            ]
        )
    }

    @Test("a failing backend list is listed once with its members, and a newer release's problem is kept")
    func reportedProblems() {
        var (total, other) = (overview(), NodeReport())
        total.members.append(total.members[0])
        other.problems = [NodeProblem(.warning, .backendList, "has no current list", pool: "api")]
        total.report.add(other, fromMember: "lb-3")
        var future = NodeProblem()
        (future.kind.rawValue, future.text) = ("future", "is odd")
        other.problems.append(future)
        total.report.add(other, fromMember: "lb-2")
        #expect(lines(total) == ["warning: lb-2 is odd", "warning: api has no current list (at lb-2, lb-3)"])
        #expect(total.findProblems().map(\.kind?.rawValue) == ["future", "backend_list"])
        #expect(total.findProblems().map(\.pool) == [nil, "api"])
    }

    @Test("a command reads a problem without a kind, or with a newer release's kind and level")
    func unknownKindAndLevel() throws {
        let json = #"[{"level":"error","parts":[]},{"kind":"future","level":"fatal","parts":[{"text":"is odd"}]}]"#
        let problems = try JSONDecoder().decode([ClusterProblem].self, from: Data(json.utf8))
        #expect(problems.map(\.kind?.rawValue) == [nil, "future"] && problems.map(\.level) == [.error, .warning])
    }

    @Test("an outdated member is named, although the member list omits it")
    func outdatedMember() {
        var overview = overview()
        let problem = ClusterStatus.PeerProblem(name: "lb-2", code: "old_protocol", message: "runs 0.6.0")
        overview.cluster = ClusterStatus()
        overview.cluster?.partlyUnreachableMembers = [problem]
        #expect(lines(overview) == ["warning: lb-2 runs 0.6.0"])
    }

    @Test("a node's rejections are listed, unless their pool is down everywhere")
    func rejections() {
        var other = NodeReport()
        other.problems = [NodeProblem(.error, .localErrors, "rejected requests", pool: "api")]
        var (up, down) = (overview(), overview([.down]))
        up.report.add(other, fromMember: "lb-2")
        down.report.add(other, fromMember: "lb-2")
        #expect(lines(up) == ["error: lb-2 rejected requests"])
        #expect(down.findProblems().map(\.kind?.rawValue) == ["pool_down"])
        up.report.pools[0].backends += overview([.draining]).report.pools[0].backends
        up.report.pools[0].backends[1].drainReason = "health check: 404"
        #expect(lines(up) == ["error: lb-2 rejected requests; 1 of 2 backends is drained"])
        (up.report.pools[0].backends, up.report.pools[0].configurationSource) = ([], "container db")
        #expect(lines(up) == ["error: lb-2 rejected requests"])
    }

    @Test("a node's backend failures are listed, unless their pool has an error")
    func backendFailuresOfOneNode() {
        var other = NodeReport()
        other.problems = [NodeProblem(.error, .requestsFailing, "failed requests", pool: "api")]
        var (few, many) = (overview(failures: 12), overview(failures: 300))
        few.report.add(other, fromMember: "lb-2")
        many.report.add(other, fromMember: "lb-2")
        #expect(lines(few) == ["error: lb-2 failed requests in api"])
        #expect(few.findProblems().map(\.pool) == ["api"])
        #expect(lines(many) == ["error: 50% of the requests to api fail, most of them at b0"])
    }

    @Test("only a failing pool states its missing capacity", arguments: [UInt64(0), 300])
    func missingCapacity(failures: UInt64) throws {
        var overview = overview([.up, .draining, .draining, .up, .draining], failures: failures)
        overview.report.pools[0].backends[1].drainOverride = .init(value: true, originNode: "lb-1")
        overview.report.pools[0].backends[2].drainReason = "health check: 404"
        overview.report.pools[0].backends[3].weight = 0
        overview.report.pools[0].listShrinkage = BackendListShrinkage(from: 8, to: 4, elapsedSeconds: 120)
        overview.report = try #require(BinaryPacker.decode(NodeReport.self, in: BinaryPacker.encode(overview.report)))
        let problem =
            "error: 50% of the requests to api fail, most of them at b0; 2 of 4 backends are drained; "
            + "1 of 4 backends has weight 0; its list shrank from 8 to 4, 2m 0s ago"
        #expect(lines(overview) == (failures == 0 ? [] : [problem]))
    }

    @Test("a standby is no problem, but a backend that is sick or down on one member is")
    func backends() {
        var overview = overview([.up, .down])
        overview.report.pools[0].backends[1].isStandby = true
        #expect(lines(overview) == [])
        var other = overview.report
        other.pools[0].backends[0].state = .down
        other.pools[0].backends[0].downReason = "refused"
        var total = overview
        total.report.add(other, fromMember: "lb-2")
        #expect(lines(total) == ["warning: b0 of api is down: refused (at lb-2)"])
        overview.report.pools[0].backends[0].traffic = TrafficStats(requests: 600, failures: 300, inFlight: 0)
        overview.report.pools[0].failureWindow.failedAttempts = 300
        #expect(lines(overview) == ["warning: b0 of api is failing: 50% of its requests fail"])
        overview.report.pools[0].backends[0].weightReason = "failures"
        overview.report.pools[0].backends[0].weightPercent = 25
        #expect(lines(overview) == ["warning: b0 of api is failing: its weight is reduced to 25%"])
        #expect(overview.findProblems().map { [$0.kind?.rawValue, $0.pool] } == [["backend_failing", "api"]])
    }

    private func window(failures: Int, of requests: Int, endsWithFailure: Bool = true) -> PoolFailureWindow {
        var window = PoolFailureWindow()
        (window.failures, window.requests) = (failures, requests)
        (window.endsWithFailure, window.failedAttempts) = (endsWithFailure, failures)
        return window
    }

    private func exchanged(_ report: NodeReport) throws -> NodeReport {
        try #require(BinaryPacker.decode(NodeReport.self, in: BinaryPacker.encode(report)))
    }

    @Test("it takes five failures, on all members together", arguments: [UInt64(12), 60])
    func quietPool(perMinute: UInt64) throws {
        var one = overview()
        let traffic = TrafficStats(requests: perMinute, failures: perMinute, inFlight: 0)
        (one.report.pools[0].traffic, one.report.pools[0].backends[0].traffic) = (traffic, traffic)
        one.report.pools[0].failureWindow = window(failures: 3, of: 6)
        #expect(lines(one) == [])
        var total = one
        total.report.add(try exchanged(one.report), fromMember: "lb-2")
        #expect(
            lines(total) == ["error: \(perMinute < 30 ? 50 : 100)% of the requests to api fail, most of them at b0"]
        )
    }

    @Test("a failing pool stays listed between its rare requests", arguments: [false, true])
    func betweenRequests(endsWithFailure: Bool) {
        var overview = overview()
        overview.report.pools[0].failureWindow = window(failures: 5, of: 5, endsWithFailure: endsWithFailure)
        #expect(lines(overview) == [])
        overview.report.pools[0].traffic = TrafficStats()
        #expect(lines(overview) == (endsWithFailure ? ["error: 100% of the requests to api fail"] : []))
    }

    @Test("a stopped pool without a share is a warning until it rejects a client, or a member routes to it")
    func unroutedPool() throws {
        var stopped = overview([.down])
        (stopped.members[0].ready, stopped.report.pools[0].isUnrouted) = (true, true)
        stopped.report = try exchanged(stopped.report)
        #expect(lines(stopped) == ["warning: b0 of api is down: refused"])
        var (routed, rejecting) = (stopped.report, stopped.report)
        routed.pools[0].isUnrouted = false
        rejecting.pools[0].failureWindow.hasRejectedClients = true
        for other in [routed, rejecting] {
            var total = stopped
            total.report.add(try exchanged(other), fromMember: "lb-2")
            #expect(lines(total) == ["error: api has no backend that is up: b0 (refused)"])
        }
        stopped.report.pools[0].backends[0].state = .draining
        #expect(lines(stopped) == [])
    }

    @Test("an empty dynamic pool is down if it rejects a client or its containers are unhealthy")
    func emptyDynamicPool() throws {
        var idle = overview([])
        (idle.members[0].ready, idle.report.pools[0].configurationSource) = (true, "ingress shop/api")
        #expect(lines(idle) == [])
        var (rejecting, unhealthy) = (idle, idle)
        rejecting.report.pools[0].failureWindow.hasRejectedClients = true
        unhealthy.report.pools[0].lacksHealthyContainers = true
        unhealthy.report = try exchanged(unhealthy.report)
        for down in [rejecting, unhealthy] { #expect(lines(down) == ["error: api has no backends"]) }
    }

    @Test("a drained node is a problem only if no other is ready")
    func drainedNode() {
        var overview = overview()
        overview.members.append(overview.members[0])
        (overview.members[0].ready, overview.members[0].draining, overview.members[1].name) = (false, true, "lb-2")
        #expect(lines(overview) == [])
        overview.members[1].ready = false
        #expect(
            lines(overview) == ["warning: lb-1 is drained, and no other node is ready", "warning: lb-2 is not ready"]
        )
    }

    @Test("a certificate has its own warning period", arguments: [(6, false), (1, true), (0, true)])
    func shortLivedCertificate(daysLeft: Int, isProblem: Bool) throws {
        var overview = overview()
        var certificate = CertificateInUse(presentedBy: "listener web", file: "", expiryUnixSeconds: daysLeft * 86_400)
        certificate.warningSeconds = 100_000
        overview.report.certificates = [certificate]
        overview.report = try exchanged(overview.report)
        #expect(lines(overview).count == (isProblem ? 1 : 0))
    }

    @Test("statistics alone do not show that a member lacks single_active")
    func missingSetting() {
        var total = overview()
        total.report.pools[0].active = ActiveBackendReport()
        total.report.pools[0].active?.nonparticipants = ["lb-3"]
        for member in ["lb-2", "lb-3"] { total.report.add(overview().report, fromMember: member) }
        #expect(lines(total) == ["error: lb-3 (not enabled) may not be using the active backend of api"])
    }

    @Test("a quorum without a spare host is a warning", arguments: ["redundant", "no_spare_host"])
    func spareHost(quorum: String) {
        var overview = overview()
        (overview.cluster, overview.report.pools[0].active) = (ClusterStatus(), ActiveBackendReport())
        overview.report.pools[0].active?.quorum = quorum
        let warning = "warning: the quorum of api has no spare host: restarting or losing a voter closes all sessions"
        #expect(lines(overview) == (quorum == "redundant" ? [] : [warning]))
    }

    @Test("too few witnesses are a warning that names the quorum, and notes are none", arguments: [true, false])
    func witnesses(areTooFew: Bool) {
        var overview = overview()
        (overview.cluster, overview.report.pools[0].active) = (ClusterStatus(), ActiveBackendReport())
        overview.report.pools[0].active?.quorum = areTooFew ? "too_few_witnesses" : nil
        overview.report.pools[0].active?.notes = ["a risk"]
        #expect(lines(overview).map { $0.contains("set single_active.quorum") } == (areTooFew ? [true] : []))
        #expect(overview.report.pools[0].active?.lines == ["none chosen yet", "note: a risk"])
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
