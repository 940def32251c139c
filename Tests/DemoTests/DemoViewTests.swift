import Control
import Statistics
import Terminal
import Testing

@testable import Demo

@Suite("The demo's live view")
struct DemoViewTests {
    private static let start = ContinuousClock.now

    private func report(
        _ kind: DemoBackendKind,
        _ state: BackendReport.State,
        local: Int,
        cluster: Int
    ) -> BackendReport {
        var report = BackendReport()
        (report.name, report.weight, report.state) = (kind.rawValue, kind.weight, state)
        report.inFlight = .init(local: local, cluster: cluster)
        return report
    }

    private func member(_ name: String, _ state: MemberReport.State) -> MemberReport {
        MemberReport(
            name: name,
            state: state,
            address: "127.0.0.1:2",
            host: "here",
            version: "1",
            ready: state == .alive,
            startUnixMilliseconds: 1,
            inFlight: 0,
            secondsSinceLastReport: 0
        )
    }

    /// A snapshot in which the second of three nodes is dead.
    private func moment(after time: Duration, requests: Int, failures: Int = 0) -> DemoView.Snapshot {
        var line = DemoBackendReport()
        line.requestCount = requests
        var load = LoadGeneratorResults()
        load.responsesByStatusClass = [0, requests, 0, 0, failures]
        load.responsesByNode = [requests, 0, requests / 2]
        load.requestsLostToNodeKill = 3
        return DemoView.Snapshot(
            time: Self.start + time,
            dashboardURL: "http://127.0.0.1:3/",
            nodes: ["node-1", "node-2", "node-3"],
            observingNodeName: "node-1",
            members: [member("node-1", .alive), member("node-2", .dead), member("node-3", .alive)],
            backendReportsByNode: [
                [report(.steady, .up, local: 7, cluster: 9), report(.flaky, .down, local: 0, cluster: 0)], nil,
                [report(.steady, .up, local: 2, cluster: 9), report(.flaky, .draining, local: 0, cluster: 0)],
            ],
            backends: [(.steady, line), (.flaky, line)],
            load: load
        )
    }

    private func lines(_ now: DemoView.Snapshot, before: DemoView.Snapshot? = nil, story: [String] = []) -> [ScreenLine]
    {
        DemoView(currentSnapshot: now, previousSnapshot: before).lines(elapsed: .seconds(12), events: story)
    }

    private func line(_ lines: [ScreenLine], _ beginning: String) throws -> ScreenLine {
        try #require(lines.first { $0.text.hasPrefix(beginning) })
    }

    private func words(_ line: ScreenLine) -> [String] { line.text.split(separator: " ").map(String.init) }

    @Test("members are shown with their state and in-flight count")
    func members() throws {
        let lines = lines(moment(after: .seconds(1), requests: 300), before: moment(after: .zero, requests: 100))
        #expect(words(try line(lines, "node-1")) == ["node-1", "alive", "yes", "7", "200"])
        #expect(words(try line(lines, "node-2")) == ["node-2", "dead", "no", "-", "0"])
        #expect(words(try line(lines, "node-3")) == ["node-3", "alive", "yes", "2", "100"])
        #expect(try line(lines, "node-2").style == .alarm)
        #expect(try line(lines, "node-1").style == .plain)
    }

    @Test("backends are shown with each node's count and the cluster's")
    func backends() throws {
        let lines = lines(moment(after: .seconds(2), requests: 300), before: moment(after: .zero, requests: 100))
        #expect(words(try line(lines, "steady")).suffix(5) == ["up", "2", "7+-+2", "9", "100"])
        #expect(try line(lines, "steady").style == .plain)
        #expect(try line(lines, "flaky").style == .alarm)
        #expect(words(try line(lines, "BACKEND")).contains("CLUSTER"))
    }

    @Test("limited backends are shown with their current behavior")
    func limited() throws {
        var snapshot = moment(after: .zero, requests: 1)
        snapshot.backendMode = .limited
        #expect(try line(lines(snapshot), "flaky").text.contains("100 ms, 1 worker"))
    }

    @Test("the first snapshot has no rates")
    func firstMoment() throws {
        let lines = lines(moment(after: .zero, requests: 300))
        #expect(words(try line(lines, "node-1")).last == "-")
        #expect(words(try line(lines, "steady")).last == "-")
    }

    @Test("failures are highlighted, and requests lost to the kill are not")
    func failures() throws {
        #expect(try line(lines(moment(after: .zero, requests: 1)), "failures").style == .plain)
        #expect(try line(lines(moment(after: .zero, requests: 1, failures: 1)), "failures").style == .alarm)
    }

    @Test("the latest events are shown, and the view fits 24 rows and 80 columns")
    func story() {
        let long = (1...60).map { "word\($0)" }
        var snapshot = moment(after: .zero, requests: 3_000_000_000)
        snapshot.backends = DemoBackendKind.allCases.map { ($0, DemoBackendReport()) }
        snapshot.backendReportsByNode = (1...3).map { _ in [report(.weak, .unchecked, local: 130, cluster: 390)] }
        let lines = lines(snapshot, story: (1...40).map { "line \($0)" } + [long.joined(separator: " ")])
        #expect(lines.flatMap(words).suffix(60) == long[...])
        #expect(lines[1].text.hasSuffix(" http://127.0.0.1:3/"))
        #expect(lines.allSatisfy { $0.text.count < 80 })
        #expect(lines.count == 24)
    }

    @Test("a split is shown as a percentage, or as counts for few requests")
    func split() {
        let split = RequestCountsByNodeAndBackend(
            from: [["steady": 10, "slow": 10], ["steady": 0, "slow": 0], ["steady": 500, "slow": 0]],
            to: [["steady": 70, "slow": 50], ["steady": 3, "slow": 2], ["steady": 30, "slow": 10]]
        )
        let text = split.formatRequestShare(of: .steady, nodeNames: ["a", "b", "c"])
        #expect(text == "60 % at a, 3 of 5 at b, 75 % at c")
    }
}
