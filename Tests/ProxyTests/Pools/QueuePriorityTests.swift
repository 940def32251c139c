import Base
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends
@testable import ConfigurationReader
@testable import EventLoops
@testable import Proxy

/// Requests go to the event loops in turn.
@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct QueuePriorityTests {
    /// A node with one backend, whose requests are named by their paths, such as `high/1`.
    private final class Site {
        let harness: ProxyHarness
        private var clients: [(name: String, wire: FakeConnection)] = []

        static func configuration(slots: Int = 1, queue: String) throws -> Configuration {
            let yaml = """
                listeners:
                  web:
                    address: 127.0.0.1:0
                    routes:
                      - {match: {path_prefix: /high}, pool: main, queue_priority: high}
                      - {match: {path_prefix: /low}, pool: main, queue_priority: low}
                      - {pool: main}
                pools: {main: {backends: ["192.0.2.9:1"], max_connections: \(slots), keepalive: 0, queue: {\(queue)}}}
                """
            return try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil }
        }

        init(loops: Int, slots: Int = 1, queue: String = "limit: 9") throws {
            harness = try ProxyHarness(Self.configuration(slots: slots, queue: queue), workers: loops)
        }

        var rejected: [String] { clients.filter { $0.wire.text.hasPrefix("HTTP/1.1 503 ") }.map(\.name) }

        func send(_ names: String...) throws {
            for name in names {
                let wire = try harness.client(worker: clients.count % harness.server.workers.count)
                clients.append((name, wire))
                wire.send("GET /\(name) HTTP/1.1\r\nHost: a\r\n\r\n")
                harness.settle()
                harness.advanceTime(.milliseconds(1))
            }
        }

        func disconnect(_ name: String) {
            clients.first { $0.name == name }?.wire.close()
            harness.settle()
        }

        /// Responds to the request that got its slot first, and returns its name.
        func serveOne() throws -> String? {
            guard let backend = try harness.accept() else { return nil }
            backend.send("HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")
            harness.settle()
            return String(backend.text.dropFirst(5).prefix { $0 != " " })
        }

        /// Responds to all requests, and returns their names in the order in which they reached the backend.
        func serve() throws -> [String] {
            var names: [String] = []
            while let name = try serveOne() { names.append(name) }
            #expect(harness.pool.shared.queuedRequestCount == 0 && harness.inFlight == [0])
            return names
        }
    }

    @Test(arguments: [1, 8], [false, true])
    func the_queue_order_applies_within_each_priority(loops: Int, isNewestFirst: Bool) throws {
        let site = try Site(loops: loops, queue: "order: adaptive")
        defer { site.harness.end() }
        try site.send("running", "low/1", "normal/1", "high/1", "high/2", "normal/2", "low/2")
        if isNewestFirst { site.harness.supervisor().queueOverloaded() }
        site.harness.settle()
        let order = ["high", "normal", "low"].flatMap { name in
            (isNewestFirst ? [2, 1] : [1, 2]).map { "\(name)/\($0)" }
        }
        #expect(try site.serve() == ["running"] + order)
    }

    @Test(arguments: [1, 8]) func a_full_queue_evicts_its_lowest_priority(loops: Int) throws {
        let site = try Site(loops: loops, queue: "limit: 2")
        defer { site.harness.end() }
        try site.send("running", "low/1", "normal/1", "low/2")
        #expect(site.rejected == ["low/2"])
        try site.send("high/1")
        #expect(site.rejected == ["low/1", "low/2"])
        try site.send("normal/2", "high/2", "high/3")
        #expect(site.rejected == ["low/1", "normal/1", "low/2", "normal/2", "high/3"])
        #expect(try site.serve() == ["running", "high/1", "high/2"])
    }

    @Test(arguments: [1, 3, 64]) func random_arrivals_and_departures_keep_the_order_and_the_limit(loops: Int) throws {
        let site = try Site(loops: loops, queue: "limit: 5")
        defer { site.harness.end() }
        let levels = ["high", "normal", "low"]
        var random = FastRandomGenerator(seed: UInt64(loops))
        // The running request, followed by the queue.
        var open: [(level: Int, name: String)] = []
        for number in 0..<300 {
            switch random.nextIntBelow(8) {
            case 0 where open.count > 1: site.disconnect(open.remove(at: 1 + random.nextIntBelow(open.count - 1)).name)
            case 0...2:
                let expected = open.isEmpty ? nil : open.removeFirst().name
                try #require(try site.serveOne() == expected)
            default:
                let level = random.nextIntBelow(3)
                let name = "\(levels[level])/\(number)"
                open.insert((level, name), at: open.dropFirst().firstIndex { $0.level > level } ?? open.count)
                try site.send(name)
                let rejected = Set(site.rejected)
                let lost = open.filter { rejected.contains($0.name) }.map(\.level)
                try #require(lost == open.dropFirst(6).map(\.level))
                open.removeAll { rejected.contains($0.name) }
            }
        }
        #expect(try site.serve() == open.map(\.name))
    }

    @Test(arguments: [1, 8]) func a_reload_with_a_shorter_queue_keeps_the_highest_priority(loops: Int) throws {
        let site = try Site(loops: loops)
        defer { site.harness.end() }
        try site.send("running", "low/1", "normal/1", "high/1")
        try site.harness.reload(Site.configuration(queue: "limit: 1"))
        #expect(site.rejected == ["low/1", "normal/1"])
        #expect(try site.serve() == ["running", "high/1"])
    }

    @Test(arguments: [1, 8]) func a_loop_leaves_free_slots_to_higher_priorities_elsewhere(loops: Int) throws {
        let site = try Site(loops: loops)
        defer { site.harness.end() }
        try site.send("running", "low/1", "normal/1", "high/1", "high/2")
        // Slots that appear together, as when a backend comes up, wake the loops in any order.
        site.harness.pool.shared.requestSlots?.setLimit(4)
        for worker in site.harness.server.workers { worker.pools[0].admission.snapshotChanged() }
        site.harness.settle()
        #expect(site.harness.inFlight == [4])
        #expect(try site.serve() == ["running", "high/1", "high/2", "normal/1", "low/1"])
    }

    @Test(arguments: [1, 8]) func requests_that_wait_for_a_restart_are_evicted_too(loops: Int) throws {
        let site = try Site(loops: loops, queue: "limit: 1")
        defer { site.harness.end() }
        for name in ["low/1", "high/1"] {
            try site.send(name)
            site.harness.refuse()
        }
        site.harness.advanceTime(.milliseconds(150))
        #expect(site.rejected == ["low/1"])
        #expect(try site.serve() == ["high/1"])
    }
}
