import Base
import TestTraits
import Testing

@testable import Backends
@testable import Proxy

@Suite(.sockets) struct SessionQueueTests {
    /// Returns a node whose backend 1 is full with a request for the returned room.
    private func busyNode(_ keys: String = "", isClustered: Bool = false) throws -> (StickyNode, Int, FakeConnection?) {
        let node = try StickyNode(
            StickyNode.table.dropLast() + ", on_full: wait}" + keys,
            ports: [1, 2],
            backend: ", max_connections: 1",
            isClustered: isClustered,
            workers: 3
        )
        let room = try node.room(on: 1)
        try node.send(room)
        return (node, room, try node.harness.accept())
    }

    @Test func a_session_that_finds_no_room_or_times_out_keeps_its_backend() throws {
        let (node, room, running) = try busyNode(", queue: {limit: 1, timeout: 1s}")
        let (waiting, rejected) = (try node.send(room), try node.send(room))
        #expect(waiting.text.isEmpty && rejected.text.hasPrefix("HTTP/1.1 503"))
        #expect(try node.visit(nil) == 2)
        node.harness.advanceTime(.milliseconds(1_100))
        #expect(waiting.text.hasPrefix("HTTP/1.1 503"))
        node.respond(on: running)
        #expect(try node.visit(room) == 1)
    }

    @Test(arguments: ["down", "removed", "drained", "no longer sticky"])
    func a_waiting_session_moves_when_its_backend_cannot_serve_it(change: String) throws {
        let (node, room, running) = try busyNode()
        running?.send("HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n")
        try node.send(room, worker: 1)
        node.harness.drain([0])
        #expect(node.pendingPorts.isEmpty)
        switch change {
        case "down": node.harness.publish(down: [0])
        case "removed": try node.serve([2])
        case "drained": node.harness.drain([0], age: .seconds(600))
        default: try node.harness.reload("")
        }
        #expect(node.pendingPorts.count == 1 && node.pendingPorts != [1])
        #expect(node.harness.pool.shared.queuedRequestCount == 0)
    }

    @Test func a_waiting_session_claims_only_its_own_backend() throws {
        let (node, room, _) = try busyNode(isClustered: true)
        try node.send(room)
        let pool = node.harness.pool
        #expect(
            Array(pool.shared.queuedDemand.firstRankByBackend().keys) == [pool.backendList.gossipIDs[0].rawValue]
        )
    }

    @Test func sessions_and_other_requests_get_a_slot_in_order_of_arrival() throws {
        let (node, room, first) = try busyNode()
        try node.send(nil)
        try node.harness.accept()
        for (tag, room) in [room, room, nil, room, nil, room].enumerated() {
            node.harness.advanceTime(.milliseconds(10))
            try node.send(room, tag: tag, worker: tag % 3)
        }
        var running = first
        for tag in 0..<6 {
            node.respond(on: running)
            running = try node.harness.accept(port: 1)
            #expect(running.flatMap(StickyNode.tag) == tag)
        }
    }

    @Test(arguments: 1...12 as ClosedRange<UInt64>)
    func nobody_waits_while_a_slot_that_it_could_use_is_free(seed: UInt64) throws {
        var random = FastRandomGenerator(seed: seed)
        let total = seed.isMultiple(of: 2) ? 4 : 6
        let keys = StickyNode.table + ", queue: {timeout: 1m}" + (total < 6 ? ", max_connections: 4" : "")
        let node = try StickyNode(keys, backend: ", max_connections: 2", workers: 4)
        let rooms = try [1, 2, 3].map(node.room)
        var waiting: [Int: (port: Int?, client: FakeConnection)] = [:]
        var running: [FakeConnection] = []
        for tag in 0..<100 {
            switch Int.random(in: 0..<10, using: &random) {
            case 0..<6:
                let port = [1, 1, 1, 2, 3, nil][Int.random(in: 0..<6, using: &random)]
                waiting[tag] = (
                    port,
                    try node.send(port.map { rooms[$0 - 1] }, tag: tag, worker: .random(in: 0..<4, using: &random))
                )
            case 6: waiting.keys.min().flatMap { waiting.removeValue(forKey: $0) }?.client.finish()
            default:
                running.shuffle(using: &random)
                for _ in 0..<Int.random(in: 1...2, using: &random) { node.respond(on: running.popLast()) }
            }
            node.harness.advanceTime(.milliseconds(10))
            while let port = node.pendingPorts.first, let wire = try node.harness.accept() {
                let served = try #require(StickyNode.tag(of: wire).flatMap { waiting.removeValue(forKey: $0) })
                #expect(served.port ?? port == port)
                running.append(wire)
            }
            let free = running.count < total ? [1, 2, 3].filter { node.harness.inFlight[$0 - 1] < 2 } : []
            try #require(!waiting.values.contains { waiter in free.contains { waiter.port ?? $0 == $0 } })
            try #require(node.harness.pool.shared.queuedRequestCount == waiting.count && running.count <= total)
        }
    }
}
