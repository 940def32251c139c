import SharedTables
import TestTraits
import Testing

@testable import Backends
@testable import Proxy

@Suite(.sockets) struct StickyKeyTests {
    @Test func keys_start_where_consistent_hash_puts_them_and_stay_through_a_scale_out() throws {
        let (node, hashing) = (
            try StickyNode(), try StickyNode("algorithm: consistent_hash, hash_key: '${query:room}'")
        )
        let homes = try (0..<20).map(node.visit)
        #expect(try (0..<20).map(hashing.visit) == homes)
        try node.serve([5, 4, 3, 2, 1])
        let joined = try StickyNode(ports: [1, 2, 3, 4, 5])
        try joined.pull(from: node)
        #expect(try (0..<20).map(node.visit) == homes)
        #expect(try (0..<20).map(joined.visit) == homes)
        #expect(try Set((20..<50).map(node.visit)) == [1, 2, 3, 4, 5])
    }

    @Test(arguments: [0, 3]) func a_node_that_served_without_the_table_moves_no_key(renewals: Int) throws {
        let (old, fresh) = (try StickyNode(ports: [1, 2]), try StickyNode(ports: [1, 2, 3, 4, 5]))
        let homes = try (0..<8).map(old.visit)
        try old.serve([1, 2, 3, 4, 5])
        for round in 0...renewals {
            for node in [old, fresh] { node.harness.advanceTime(.seconds(round == 0 ? 1 : 6), step: .seconds(1)) }
            #expect(try (0..<8).map(old.visit) != (0..<8).map(fresh.visit))
        }
        try old.pull(from: fresh)
        try fresh.pull(from: old)
        for node in [old, fresh] { #expect(try (0..<8).map(node.visit) == homes) }
    }

    @Test func a_renewal_on_a_fast_clock_does_not_undo_a_move() throws {
        let (fast, slow) = (try StickyNode(skew: 3_000), try StickyNode())
        let room = try fast.room(on: 1)
        try slow.pull(from: fast)
        slow.harness.publish(down: [0])
        let moved = try slow.visit(room)
        slow.harness.publish(down: [])
        fast.harness.advanceTime(.seconds(8), step: .seconds(1))
        #expect(try fast.visit(room) == 1)
        try slow.pull(from: fast)
        try fast.pull(from: slow)
        #expect(try [fast.visit(room), slow.visit(room)] == [moved, moved])
    }

    @Test(arguments: [true, false], [StickyNode.table, "sticky: {table: {key: client_ip, ttl: 10s}}"])
    func only_an_open_connection_keeps_a_silent_key(isOpen: Bool, keys: String) throws {
        let node = try StickyNode(keys)
        let client = try node.send(1)
        let home = try #require(node.pendingPorts.first)
        let backend = try node.harness.accept()
        if !isOpen {
            node.respond(on: backend)
            for wire in [client, backend] { wire?.finish() }
        }
        node.harness.drain([home - 1])
        node.harness.advanceTime(.seconds(40), step: .seconds(1))
        #expect(try (node.visit(1) == home) == isOpen)
    }

    @Test func a_full_table_hashes_new_keys_and_evicts_none() throws {
        let node = try StickyNode("sticky: {table: {key: '${query:room}', limit: 5}}", ports: [1])
        for room in 0..<12 { try node.visit(room) }
        #expect(node.harness.pool.metrics.stickySessionOutcomes[Int(StickySession.Result.tableFull.rawValue)] == 7)
        try node.serve([1, 2])
        node.harness.drain([0])
        #expect(try (0..<8).map(node.visit) == [1, 1, 1, 1, 1, 2, 2, 2])
    }

    @Test func a_node_does_not_replace_a_backend_that_it_has_yet_to_learn() throws {
        let (ahead, behind) = (try StickyNode(ports: [1, 2, 3, 4]), try StickyNode(isClustered: true))
        let room = try ahead.room(on: 4)
        try behind.pull(from: ahead)
        try behind.visit(room)
        try behind.serve([1, 2, 3, 4])
        #expect(try behind.visit(room) == 4)
        try behind.serve([1, 2, 3])
        let moved = try behind.visit(room)
        try behind.serve([1, 2, 3, 4])
        #expect(try behind.visit(room) == moved)
    }

    @Test func a_key_is_stored_once_connected_unless_a_member_was_faster() throws {
        let (node, other) = (try StickyNode(), try StickyNode())
        try node.visit(nil)
        try node.send(1)
        #expect(node.table.writeCount == 0)
        other.harness.drain([node.pendingPorts[0] - 1])
        let home = try other.visit(1)
        try node.pull(from: other)
        node.respond(on: try node.harness.accept())
        #expect(try node.visit(1) == home)
    }

    @Test func a_new_key_is_not_hedged() throws {
        let node = try StickyNode(StickyNode.table + ", retries: {per_try_timeout: 1s, hedge: true}")
        try node.send(1)
        try node.harness.accept()
        node.harness.advanceTime(.milliseconds(1_200))
        #expect(node.pendingPorts.isEmpty)
    }

    /// Table files and members of other releases depend on these numbers.
    @Test func the_stored_form_is_stable() throws {
        let node = try StickyNode(ports: [1])
        try node.visit(1)
        let record = try #require(node.table.takeUnsentRecords().first)
        #expect(
            [record.key.high, record.key.low, UInt64(record.entry.inlineValue)] == [
                2_932_830_203_211_182_089, 10_520_661_870_449_256_760, 1_599_169_191,
            ]
        )
    }

    @Test(arguments: [
        ("sticky: {cookie: {name: s}}", false), (StickyNode.table, false), ("sticky: {table: {key: client_ip}}", true),
        ("sticky: {cookie: {name: s}}, strict_health: true, health_check: {path: /}", true),
    ])
    func a_pending_first_check_moves_no_session(keys: String, waits: Bool) throws {
        let node = try StickyNode(keys)
        let first = try node.send(1)
        let home = try #require(node.pendingPorts.first)
        node.respond(on: try node.harness.accept())
        let cookie = first.text.split { $0 == " " || $0 == ";" }.first { $0.hasPrefix("s=") } ?? "s=0"
        node.awaitFirstCheck(of: home)
        try node.send(1, headers: "Cookie: \(cookie)\r\n")
        #expect(node.pendingPorts == (waits ? [] : [home]))
        node.harness.publish(down: [])
        #expect(node.pendingPorts == [home])
    }
}
