import ApusConfiguration
import Base
import Control
import Glibc
import TestTraits
import Testing

@testable import Demo
@testable import apus

@Suite("The whole demo, with real processes", .sockets, .serialized, DedicatedThreadsTrait.blocking)
struct DemoRunTests {
    private static let noFailures = "0 (0 got 5xx, 0 got no response)"

    @Test("a four-second run prints a summary, has no failures and cleans up")
    func wholeRun() throws {
        let demo = try RunningDemo(["--seconds", "4"])
        #expect(demo.awaitEnd(within: .seconds(60)) == .exited(0), "\(demo.transcript)")
        let requests = try #require(demo.lines.compactMap { $0.firstMatch(of: /^requests +([0-9,]+)$/) }.first)
        #expect(try #require(Int(requests.1.filter { $0 != "," })) > 200)
        #expect(demo.clientFailures == Self.noFailures, "\(demo.transcript)")
        #expect(demo.lines.contains { $0.contains("drain of web/slow requested via node-2") })
        #expect(demo.lines.contains { $0.contains("applied on all nodes after") })
        #expect(demo.lines.contains { $0.hasPrefix("standalone nodes") || $0.hasPrefix("could not compare") })
        #expect(demo.lines.contains { $0.hasPrefix("skipped because") && $0.contains("kill -9 of a node") })
        #expect(demo.processes == [])
        #expect(try demo.leftFiles == [])
    }

    @Test("limited backends get the same requests twice, and fewer exceed the limit with a cluster")
    func limits() throws {
        let demo = try RunningDemo(["--seconds", "10"])
        #expect(demo.awaitEnd(within: .seconds(120)) == .exited(0), "\(demo.transcript)")
        let rows = demo.lines.compactMap { $0.firstMatch(of: /^with(?:out)? a cluster +([0-9]+) +([0-9]+)/) }
        try #require(rows.count == 2)
        #expect(rows[0].1 == rows[1].1)
        // An overloaded machine can make the cluster's limits approximate, so the first count need not be zero.
        let overLimit = rows.compactMap { Int($0.2) }
        let isApproximate = demo.lines.contains { $0.contains("only approximately") }
        #expect(overLimit[0] < overLimit[1] || isApproximate)
        #expect(demo.clientFailures == Self.noFailures, "\(demo.transcript)")
        #expect(demo.processes == [])
    }

    @Test("backends that get no CPU time for a second stay up, and no request fails")
    func stalledBackends() throws {
        let demo = try RunningDemo([])
        try demo.awaitLine(with: "clients send", within: .seconds(60))
        let backends = demo.processes(running: "demo-backend")
        try #require(backends.count == DemoBackendKind.allCases.count)
        for backend in backends { kill(backend, SIGSTOP) }
        sleep(1)
        for backend in backends { kill(backend, SIGCONT) }
        try demo.awaitLine(with: "weight of", within: .seconds(60))
        let files = DemoDirectory(directory: "\(demo.directory)/\(try #require(try demo.leftFiles.first))")
        let log = ["node-1", "node-2", "node-3"].flatMap { files.readLog(of: $0).split(separator: "\n") }
        #expect(log.filter { $0.contains("backend is down") && !$0.contains("flaky") } == [])
        demo.send(SIGINT)
        #expect(demo.awaitEnd(within: .seconds(30)) == .exited(0), "\(demo.transcript)")
        #expect(demo.clientFailures == Self.noFailures, "\(demo.transcript)")
    }

    @Test("a signal causes a graceful shutdown with a summary", arguments: [SIGINT, SIGTERM])
    func signal(number: Int32) throws {
        let demo = try RunningDemo([])
        try demo.awaitLine(with: "clients send", within: .seconds(60))
        #expect(demo.processes.count == 9)
        demo.send(number)
        #expect(demo.awaitEnd(within: .seconds(30)) == .exited(0), "\(demo.transcript)")
        #expect(demo.lines.contains { $0.contains("0 got no response") })
        #expect(demo.processes == [])
        #expect(try demo.leftFiles == [])
    }

    @Test("the printed URL serves the dashboard")
    func dashboardURL() throws {
        let demo = try RunningDemo([])
        try demo.awaitLine(with: "clients send", within: .seconds(60))
        let lines = demo.lines.compactMap {
            $0.firstMatch(of: /^cluster dashboard: http:\/\/127\.0\.0\.1:([0-9]+)\/$/)
        }
        let port = try #require(lines.first.flatMap { Int($0.1) })
        let node = AdminClient(endpoint: .ip("127.0.0.1", port: port), timeout: .seconds(60))
        #expect(String(decoding: try node.get("/"), as: UTF8.self).hasPrefix("<!doctype html>"))
        #expect(try node.clusterOverview().members.count == 3)
        // A seed that restarts on another port would be reported as missing.
        let restarting = try #require(try node.members().first { $0.name == "node-1" })
        let directory = try #require(try demo.leftFiles.first)
        for name in ["node-2", "node-3"] {
            let file = try FileContents(path: "\(demo.directory)/\(directory)/\(name).yaml", maxSize: 65_536)
            #expect(!String(decoding: file.bytes, as: UTF8.self).contains("\"\(restarting.address)\""))
        }
        demo.send(SIGINT)
        #expect(demo.awaitEnd(within: .seconds(30)) == .exited(0), "\(demo.transcript)")
    }

    @Test("kill -9 of the demo ends all its processes and removes its files")
    func killed() throws {
        let demo = try RunningDemo([])
        try demo.awaitLine(with: "clients send", within: .seconds(60))
        demo.send(SIGKILL)
        let deadline = ContinuousClock.now + .seconds(30)
        while try !demo.processes.isEmpty || !demo.leftFiles.isEmpty, ContinuousClock.now < deadline { usleep(20_000) }
        #expect(demo.awaitEnd(within: .seconds(5)) == .killed(signal: SIGKILL))
        #expect(demo.processes == [])
        #expect(try demo.leftFiles == [])
    }
}
