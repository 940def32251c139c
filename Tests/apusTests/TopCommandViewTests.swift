import Control
import Statistics
import Terminal
import TestTraits
import Testing

@testable import apus

@Suite("The view of apus top", .sockets)
struct TopCommandViewTests {
    private func member(_ name: String, _ state: MemberReport.State, inFlight: Int, rate: Double) -> MemberReport {
        MemberReport(
            name: name,
            state: state,
            address: "10.0.0.5:7946",
            host: name,
            zone: name == "lb-1" ? "a" : nil,
            version: "1.2.3",
            ready: state == .alive,
            startUnixMilliseconds: 1,
            inFlight: inFlight,
            requestsPerSecond: rate,
            secondsSinceLastReport: 0.2,
            isLocal: name == "lb-1"
        )
    }

    private func backend(_ name: String, _ state: BackendReport.State, _ traffic: TrafficStats = TrafficStats())
        -> BackendReport
    {
        var backend = BackendReport()
        (backend.name, backend.state, backend.traffic) = (name, state, traffic)
        backend.downStatus = state == .down ? .init(reason: "connection refused", elapsedSeconds: 3_725) : nil
        (backend.weight, backend.configuredWeight) = (3, name == "one" ? 1 : 3)
        return backend
    }

    private func overview(_ backends: [BackendReport], members: [MemberReport] = []) -> ClusterOverview {
        var (pool, overview) = (PoolReport(), ClusterOverview())
        let traffic = TrafficStats(requestsPerSecond: 1_234.5, failuresPerSecond: 12.3, inFlight: 7, p99Seconds: 0.0234)
        (pool.name, pool.traffic, pool.backends) = ("api", traffic, backends)
        (overview.respondingNode, overview.members) = ("lb-1", members)
        if !members.isEmpty {
            overview.cluster = ClusterStatus(name: "blue", keyID: "1f2e", isEncryptionDisabled: false, hasJoined: true)
            overview.unresponsiveMembers = ["lb-2"]
        }
        (overview.report.traffic, overview.report.pools) = (traffic, [pool])
        return overview
    }

    @Test("a cluster view lists nodes, pools and backends")
    func cluster() {
        let members = [
            member("lb-1", .alive, inFlight: 4, rate: 99.6), member("lb-2", .suspect, inFlight: 6, rate: 50),
            member("lb-3", .dead, inFlight: 0, rate: 1_000),
        ]
        let busy = TrafficStats(requestsPerSecond: 1_000, failuresPerSecond: 0.5, inFlight: 5, p99Seconds: 1.25)
        let lines = TopCommandView(overview([backend("one", .up, busy), backend("two", .down)], members: members)).lines
        #expect(
            lines.map(\.text) == [
                "blue, 2 of 3 nodes: 1235 requests/s, 1.0% failed",
                "lb-2 is not responding: statistics missing",
                "",
                "NODE                             STATE               REQ/S               FLIGHT",
                "lb-1 *  a                        ready                 100                    4",
                "lb-2                             not ready               -                    -",
                "lb-3                             dead                    -                    -",
                "",
                "POOL, BACKEND (CLUSTER)          STATE       WEIGHT  REQ/S FAILED    P99 FLIGHT",
                "api                              1/2 up               1235   1.0%   23ms      7",
                "  one                            up            3(1)   1000  <0.1%   1.3s      5",
                "  two                            down             3      0     0%      -      0",
                "    connection refused, for 1h 2m",
            ]
        )
        #expect(
            lines.map(\.style) == [
                .heading, .alarm, .plain, .heading, .plain, .warning, .alarm, .plain, .heading, .heading, .plain,
                .alarm,
                .alarm,
            ]
        )
    }

    @Test("long values wrap instead of being truncated", arguments: [80, 132])
    func long(columns: Int) {
        let name = "app-7d9f8b6c5d-x2x9z.default.svc.cluster.example.com:8000"
        let busy = TrafficStats(
            requestsPerSecond: 9_999_999,
            failuresPerSecond: 9_999_999,
            inFlight: 65_535,
            p99Seconds: 60
        )
        var down = backend(name, .down, busy)
        down.maxConnections = 100_000
        down.downStatus?.reason = String(repeating: "certificate is for another name ", count: 5)
        let lines = TopCommandView(overview([down]), terminalWidth: columns).lines.map(\.text)
        #expect(lines.allSatisfy { $0.count < columns })
        let all = lines.joined(separator: " ").filter { $0 != " " }
        for word in [name, "certificateisforanothername,for1h2m", "10000k", "100%", "65535/100000", "60s"] {
            #expect(all.contains(word), "\(word)")
        }
    }

    @Test("a standalone node is shown by name")
    func alone() {
        let lines = TopCommandView(overview([backend("one", .up)])).lines.map(\.text)
        #expect(lines.first == "lb-1: 1235 requests/s, 1.0% failed")
        #expect(!lines.contains { $0.hasPrefix("NODE") })
        #expect(lines.contains { $0.hasPrefix("POOL, BACKEND (NODE) ") })
    }

    @Test("control characters in names are escaped")
    func controls() {
        let lines = TopCommandView(overview([backend("\u{1B}[2Jx", .up)])).lines.map(\.text)
        #expect(lines.contains { $0.hasPrefix(#"  \u{1b}[2Jx"#) })
    }

    @Test("control characters in screen lines are escaped")
    func screenLines() {
        let line = ScreenLine(text: "lb-2\u{1B}[2J\n does not answer", style: .alarm)
        #expect(line.ansiStyledText == "\u{1B}[31m" + #"lb-2\u{1b}[2J\n does not answer"# + "\u{1B}[0m")
    }

    @Test("lines that do not fit are counted")
    func fits() {
        let lines = (1...10).map { ScreenLine(text: "line \($0)", style: .alarm) }
        #expect(ScreenLine.truncatedToScreen(lines, rows: 10, columns: 80) == lines)
        let cut = ScreenLine.truncatedToScreen(lines, rows: 3, columns: 4)
        #expect(cut.map(\.text) == ["line", "line", "... "])
        #expect(ScreenLine.truncatedToScreen(lines, rows: 4, columns: 80).last?.text == "... and 7 more lines")
        #expect(ScreenLine.truncatedToScreen(lines, rows: 0, columns: 0).count == 2)
        #expect(cut[0].ansiStyledText == "\u{1B}[31mline\u{1B}[0m")
        #expect(ScreenLine(text: "a").ansiStyledText == "a")
    }
}
