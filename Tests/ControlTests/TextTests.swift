import ApusConfiguration
import Base
import Statistics
import TestTraits
import Testing

@testable import Control

@Suite("Text for terminals", .sockets)
struct TextTests {
    @Test("columns are as wide as their widest cell")
    func table() {
        var table = TextTable([("NAME", .left), ("N", .right), ("NOTE", .left)])
        table.add(["a", "1", ""])
        table.add(["longer", "1234", "x"])
        table.add(["short"])
        #expect(
            table.lines == [
                "NAME       N  NOTE",
                "a          1",
                "longer  1234  x",
                "short",
            ]
        )
    }

    @Test("control characters in table cells are escaped")
    func controlCharacters() {
        var table = TextTable([("NAME", .left)])
        table.add(["a\u{1B}[2Jb\r\nc\u{9B}"])
        #expect(table.lines[1] == #"a\u{1b}[2Jb\r\nc\u{9b}"#)
    }

    @Test("control characters in JSON are escaped losslessly")
    func controlCharactersInJSON() throws {
        let text = "é\u{9B}31m\u{7F}\u{202E}\u{E0041}\n👩‍💻"
        let bytes = try JSONDocumentCodec.encode([text])
        #expect(String(decoding: bytes, as: UTF8.self) == #"["é\u009b31m\u007f\u202e\udb40\udc41\n👩‍💻"]"# + "\n")
        #expect(try JSONDocumentCodec.decode([String].self, from: bytes) == [text])
    }

    @Test("the pools table has one row per backend")
    func pools() {
        #expect(
            ReportFormatter.pools(Fixtures.pools) == [
                "POOL  BACKEND  ADDRESS             STATE      WEIGHT  NODE IN FLIGHT  CLUSTER IN FLIGHT  NODE REQUESTS  NODE FAILURES",
                "api   one      10.0.1.10:8000      up          5 (2)               4                  9            100              1",
                "api   two      unix:/run/two.sock  unchecked       1               0                  0              0              0",
            ]
        )
    }

    @Test("the table shows why and for how long a backend is down")
    func down() {
        var pools = Fixtures.pools
        pools[0].backends[1].state = .down
        pools[0].backends[1].downStatus = .init(reason: "gRPC: status 14 (\u{1B}[2Jno)", elapsedSeconds: 75)
        let lines = ReportFormatter.pools(pools)
        #expect(lines[0].hasSuffix("FAILURES  NOTE"))
        #expect(lines[1].hasSuffix("       1"))
        #expect(lines[2].hasSuffix(#"       0  gRPC: status 14 (\u{1b}[2Jno), for 1m 15s"#))
    }

    @Test("a note has the reason for no traffic and its details")
    func notes() {
        var backend = BackendReport()
        (backend.state, backend.idleReason, backend.downReason) = (.down, "standby", "status 503")
        #expect(ReportFormatter.note(on: backend) == "no new traffic: standby; status 503, for 0s")
        backend = BackendReport()
        (backend.idleReason, backend.drainReason) = ("drained", "health check: 404")
        #expect(ReportFormatter.note(on: backend) == "no new traffic: drained; drains itself (health check: 404)")
        backend = BackendReport()
        (backend.state, backend.idleReason, backend.failing) = (.up, "other_zone", "connection refused")
        #expect(ReportFormatter.note(on: backend) == "no new traffic: other zone; connection refused")
    }

    @Test("limits stand beside the cluster's counts, and an empty pool has a row")
    func limits() {
        var pools = Fixtures.pools + [PoolReport()]
        (pools[0].maxConnections, pools[0].backends[0].maxConnections) = (16, 10)
        (pools[0].connectionLimitMode, pools[1].name) = ("exact", "none")
        let rows = ReportFormatter.pools(pools).map { $0.split(separator: " ").joined(separator: " ") }
        #expect(rows[1].hasSuffix(" 4 9/10 100 1"))
        #expect(
            rows.suffix(4) == [
                "none - - empty", "", "POOL MAX_CONNECTIONS REASON CLUSTER IN FLIGHT", "api exact - 9/16",
            ]
        )
    }

    @Test("backend sources are listed, and host names only if they have a problem")
    func sources() {
        func source(_ kind: String, _ name: String, _ state: String, _ error: String?) -> PoolReport.DiscoverySource {
            var source = PoolReport.DiscoverySource()
            (source.kind.rawValue, source.state.rawValue) = (kind, state)
            (source.name, source.lastLookupError) = (name, error)
            (source.entryCount, source.secondsSinceLastSuccess) = error == nil ? (2, 75) : (0, nil)
            return source
        }
        var pools = Fixtures.pools
        pools[0].discoverySources = [source("host", "app", "current", nil)]
        #expect(ReportFormatter.pools(pools) == ReportFormatter.pools(Fixtures.pools))
        pools[0].discoverySources = [
            source("file", "/x", "current", nil), source("host", "app", "current", nil),
            source("host", "old", "missing", "DNS has no address for it"),
        ]
        #expect(
            ReportFormatter.pools(pools).suffix(4) == [
                "",
                "POOL  BACKENDS FROM  STATE    ENTRIES     AGE  ERROR",
                "api   file /x        current        2  1m 15s",
                "api   host old       missing        0       -  DNS has no address for it",
            ]
        )
    }

    @Test("container pools show their origin, followed by container errors")
    func origins() {
        var pools = Fixtures.pools
        pools[0].configurationSource = "container shop-web-1"
        let errors = [
            ConfigurationSourceDiagnostic(
                sourceName: "container a",
                level: .error,
                text: "apus.pool.algorithm: must be random"
            ),
            ConfigurationSourceDiagnostic(sourceName: "docker", level: .warning, text: "does not respond"),
        ]
        #expect(
            ReportFormatter.pools(pools, sourceErrors: errors).dropFirst(3) == [
                "",
                "POOL  BACKENDS FROM         STATE  ENTRIES  AGE  ERROR",
                "api   container shop-web-1               2    -",
                "",
                "FROM                  PROBLEM",
                "container a  error    apus.pool.algorithm: must be random",
                "docker       warning  does not respond",
            ]
        )
    }

    @Test("the members table marks the queried node with an asterisk")
    func members() {
        var members = Fixtures.members
        members[0].configuration = "A"
        #expect(
            ReportFormatter.members(members) == [
                "MEMBER  STATE               READY     ADDRESS             HOST    ZONE  VERSION  IN FLIGHT     AGE  PROTOCOL  CONFIG",
                "lb-1 *  alive               yes       10.0.0.5:7946       host-1  -     1.2.3            3    0.0s         2  A",
                "lb-2-1  suspect (TCP only)  draining  [2001:db8::6]:7946  host-2  a     1.2.4           40  1m 15s         -  unknown",
            ]
        )
    }

    @Test(
        "an age is in tenths of seconds while it is short",
        arguments: [(0, "0.0s"), (0.19, "0.1s"), (9.99, "9.9s"), (10, "10s"), (-1, "0.0s"), (nil, "-"), (.nan, "-")]
            as [(Double?, String)]
    )
    func age(seconds: Double?, text: String) {
        var member = Fixtures.members[0]
        member.secondsSinceLastReport = seconds
        #expect(ReportFormatter.lastReportAge(of: member) == text)
    }

    @Test("the cluster summary shows its encryption state")
    func cluster() {
        let cluster = ClusterStatus(name: "blue", keyID: nil, isEncryptionDisabled: true, hasJoined: false)
        #expect(ReportFormatter.clusterSummary(cluster) == "blue, insecure, not joined")
    }

    @Test("a dead member is not ready, and the status names it")
    func deadMember() {
        var member = MemberReport()
        (member.name, member.state, member.ready) = ("lb-9", .dead, true)
        #expect(ReportFormatter.readinessLabel(of: member) == "no")
        #expect(
            ReportFormatter.status(Fixtures.status, members: [member]).contains("Dead       lb-9; see apus members")
        )
    }

    @Test("a status has one row about draining", arguments: [false, true])
    func drainingRow(isDraining: Bool) {
        var status = Fixtures.status
        status.draining = isDraining
        status.readinessChecks = [
            "draining": .init(ok: !isDraining, detail: isDraining ? "drained by an operator" : "no")
        ]
        let rows = ReportFormatter.status(status).filter { $0.lowercased().hasPrefix("draining") }
        #expect(rows == [isDraining ? "Draining   yes, drained by an operator" : "Draining   no"])
    }

    @Test("a status names every check")
    func status() {
        #expect(
            ReportFormatter.status(Fixtures.status) == [
                "Node       lb-1",
                "Version    1.2.3",
                "Ready      yes",
                "Draining   no",
                "Uptime     12s",
                "In flight  3",
                "Members    3",
                "Cluster    blue, key 1f2e3d4c, joined",
                "Listener   web on 127.0.0.1:8080",
                "",
                "CHECK      OK   DETAIL",
                "drain      yes  not draining",
                "listeners  yes  1 of 1 open",
            ]
        )
    }

    @Test(
        "an uptime has its two largest units",
        arguments: [
            (0.4, "0s"), (-1, "0s"), (.nan, "0s"), (59, "59s"), (60, "1m 0s"), (3_725, "1h 2m"), (200_000, "2d 7h"),
        ]
    )
    func uptime(seconds: Double, text: String) {
        #expect(ReportFormatter.formatDuration(seconds: seconds) == text)
    }

    @Test(
        "an address round-trips through its text form",
        arguments: [
            ("127.0.0.1:9901", Endpoint.ip("127.0.0.1", port: 9901)), ("[::1]:80", .ip("::1", port: 80)),
            ("node-1:65535", .host("node-1", port: 65_535)), ("unix:/run/a b.sock", .unix("/run/a b.sock")),
        ]
    )
    func endpoint(text: String, endpoint: Endpoint) {
        #expect(Endpoint(text: text) == endpoint)
        #expect(endpoint.text == text)
    }

    @Test(
        "a malformed address is rejected",
        arguments: ["", ":80", "host", "host:", "host:0", "host:65536", "::1:80", "[]:80", "a b:80", "unix:x", "h:-1"]
    )
    func badEndpoint(text: String) {
        #expect(Endpoint(text: text) == nil)
    }
}
