import Base
import Glibc
import NIOCore
import SharedTables
import TestTraits
import Testing

@testable import EventLoops
@testable import Proxy

/// Compares `sticky.table` with `consistent_hash` on drawn clusters; `APUS_SIMULATION_SEEDS` sets their number.
@Suite(.sockets) struct RoomSimulationTests {
    @Test func a_table_splits_at_most_a_third_as_many_rooms_as_hashing() throws {
        let seeds = getenv("APUS_SIMULATION_SEEDS").flatMap { Int(String(cString: $0)) } ?? 4
        var (rooms, remembered, hashed) = (0, 0, 0)
        for seed in 0..<seeds {
            let (table, hash) = (try RoomSimulation(seed, remembers: true), try RoomSimulation(seed, remembers: false))
            let (split, control) = (try table.run(), try hash.run())
            if table.fault == .none { #expect(split == 0, "seed \(seed)") }
            if split > control {
                print("seed \(seed), \(table.fault), \(table.trouble): \(split) split rooms, \(control) with hashing")
            }
            (rooms, remembered, hashed) = (rooms + table.roomCount, remembered + split, hashed + control)
        }
        print("of \(rooms) rooms, the table split \(remembered) and hashing \(hashed)")
        #expect(hashed > 0 && 3 * remembered <= hashed)
    }
}

/// People hold requests open through random nodes, and reconnect when their backend or node fails.
///
/// The data planes and tables are real. Health results and the timing of pushes and pulls are simulated. Times are seconds.
private final class RoomSimulation {
    enum Fault: CaseIterable { case scaleOut, drain, restart, none, powerOff, noRoute }
    enum Trouble { case quiet, nodeCrash, partition }

    private struct Person {
        let room: Int
        let leavesAt: Double
        /// Separate from the scenario's generator, so that both compared runs make the same choices.
        var random: FastRandomGenerator
        var node = 0
        var client: FakeConnection?
        var port: Int?
    }

    let fault: Fault
    let trouble: Trouble
    let roomCount: Int
    private let keys: String
    private var random: FastRandomGenerator
    private var nodes: [StickyNode?] = []
    /// The backends that each node knows.
    private var ports: [[Int]]
    private var people: [Person] = []
    /// The pending events, latest first.
    private var events: [(time: Double, action: () throws -> Void)] = []
    private var (now, roundTrip, outage) = (0.0, 0.0, 0.0..<0.0)
    private var splitRooms: Set<Int> = []

    init(_ seed: Int, remembers: Bool) throws {
        fault = Fault.allCases[seed % 6]
        trouble = [.quiet, .nodeCrash, .quiet, .partition, .quiet][seed % 5]
        random = FastRandomGenerator(seed: UInt64(seed) + 1)
        let ttl = [60, 300, 1_800][Int.random(in: 0..<3, using: &random)]
        keys =
            remembers
            ? "sticky: {table: {key: '${query:room}', ttl: \(ttl)s}}"
            : "algorithm: consistent_hash, hash_key: '${query:room}'"
        let backends = Int.random(in: 3...10, using: &random)
        ports = Array(repeating: Array(1...backends), count: [2, 3, 4, 8, 16][Int.random(in: 0..<5, using: &random)])
        roomCount = backends * Int.random(in: 4...10, using: &random)
        nodes = try ports.indices.map(makeNode)
    }

    /// Returns the number of rooms that were ever open on two backends.
    func run() throws -> Int {
        let begin = uniform(100, 200)
        (outage, roundTrip) = (begin..<begin + spread(3, 120), spread(0.0005, 0.1))
        scheduleRooms()
        scheduleFaults()
        for time in stride(from: 5.0, to: 400, by: 5) { at(time) { try self.nodes.indices.forEach(self.pull) } }
        while let event = events.popLast(), event.time < 400 {
            now = event.time
            try event.action()
        }
        (events, nodes) = ([], [])
        return splitRooms.count
    }

    private func uniform(_ low: Double, _ high: Double) -> Double { .random(in: low...high, using: &random) }
    private func spread(_ low: Double, _ high: Double) -> Double { exp(uniform(log(low), log(high))) }

    private func at(_ time: Double, _ action: @escaping () throws -> Void) {
        events.insert((time, action), at: events.lastIndex { $0.time > time }.map { $0 + 1 } ?? 0)
    }

    private func makeNode(_ index: Int) throws -> StickyNode {
        try StickyNode(keys, ports: ports[index], isClustered: true, skew: .random(in: 0...2_000, using: &random))
    }

    private func scheduleRooms() {
        let (size, gather, stay, rush) = (spread(1, 6), spread(0.02, 120), spread(60, 1_200), uniform(-0.6, 0.6))
        let (rushAt, rushLength) = (outage.lowerBound + uniform(-10, 60), spread(5, 60))
        for room in 0..<roomCount {
            let opens = uniform(0, 1) < rush ? rushAt + uniform(0, rushLength) : uniform(0, 300)
            let closes = min(399, opens + gather - stay * log(uniform(0.001, 1)))
            for number in 0..<2 + Int(-size * log(uniform(0.001, 1))) {
                let time = number == 0 ? opens : uniform(opens, uniform(0, 1) < 0.2 ? closes : opens + gather)
                let id = people.count
                people.append(Person(room: room, leavesAt: closes, random: FastRandomGenerator(seed: random.next())))
                at(time) { try self.join(id) }
                at(closes) { self.leave(id) }
            }
        }
    }

    private func scheduleFaults() {
        let (begin, end, lag, rejoin) = (outage.lowerBound, outage.upperBound, spread(0.5, 30), spread(0.05, 3))
        let grown = Array(1...ports[0].count + Int.random(in: 1...ports[0].count, using: &random))
        for index in nodes.indices {
            if fault == .scaleOut {
                at(begin + uniform(0, lag)) {
                    self.ports[index] = grown
                    try self.advance(index)?.serve(grown)
                }
            } else if fault == .drain {
                at(begin + 0.02 * Double(index)) { try self.advance(index)?.harness.drain([0]) }
            } else if losesFirstBackend(index), end > begin + 15 {
                at(begin + 15) { try self.advance(index)?.harness.publish(down: [0]) }
                at(end + 3) { try self.advance(index)?.harness.publish(down: []) }
            }
        }
        at(begin) {
            for (id, person) in self.people.enumerated() where person.client != nil {
                guard
                    person.port == 1 && self.losesFirstBackend(person.node)
                        || self.trouble == .nodeCrash && person.node == 0
                else { continue }
                self.leave(id)
                self.at(begin + .random(in: 0...rejoin, using: &self.people[id].random)) { try self.join(id) }
            }
            if self.trouble == .nodeCrash { self.nodes[0] = nil }
        }
        guard trouble == .nodeCrash else { return }
        at(end) {
            self.nodes[0] = try self.makeNode(0)
            if self.fault == .drain { self.nodes[0]?.harness.drain([0]) }
            try self.pull(0)
        }
    }

    private func losesFirstBackend(_ node: Int) -> Bool {
        fault == .restart || fault == .powerOff || fault == .noRoute && node == 0
    }

    private func peers(of index: Int) -> [StickyNode] {
        (1..<nodes.count).map { (index + $0) % nodes.count }
            .filter { trouble != .partition || !outage.contains(now) || $0 % 2 == index % 2 }.compactMap { nodes[$0] }
    }

    private func join(_ id: Int) throws {
        let live = nodes.indices.filter { nodes[$0] != nil }
        guard now < people[id].leavesAt, let index = live.randomElement(using: &people[id].random) else { return }
        let client = try advance(index)?.send(people[id].room, tag: id)
        (people[id].node, people[id].client) = (index, client)
        try advance(index)
    }

    private func leave(_ id: Int) {
        people[id].client?.fail(IOError(errnoCode: ECONNRESET, reason: "read"))
        (people[id].client, people[id].port) = (nil, nil)
    }

    private func pull(_ index: Int) throws {
        guard let node = try advance(index), let peer = peers(of: index).first else { return }
        node.table.removeExpired(now: node.now)
        try node.pull(from: peer)
    }

    /// Brings a node up to the present, completes its connects, and pushes its changes, of which 2% are lost.
    @discardableResult
    private func advance(_ index: Int) throws -> StickyNode? {
        guard let node = nodes[index] else { return nil }
        node.harness.advanceTime(.nanoseconds(Int64(now * 1e9) - Int64(node.harness.clock.now)), step: .seconds(5))
        while let port = node.pendingPorts.first {
            if port != 1 || !outage.contains(now) || !losesFirstBackend(index) {
                guard let id = try node.harness.accept().flatMap(StickyNode.tag), people[id].client != nil else {
                    continue
                }
                people[id].port = port
                let room = people[id].room
                if people.contains(where: { $0.room == room && $0.port ?? port != port }) { splitRooms.insert(room) }
            } else if fault == .restart {
                node.harness.refuse()
            } else {
                let silent = node.harness.connector.pendingConnects.removeFirst().wire
                at(now + 2.05) { try withExtendedLifetime(silent) { _ = try self.advance(index) } }
            }
        }
        let records = node.table.takeUnsentRecords()
        guard !records.isEmpty else { return node }
        at(now + uniform(0, 0.2) + 1.5 * roundTrip) {
            for peer in self.peers(of: index) where self.uniform(0, 1) > 0.02 {
                peer.table.merge(records, now: peer.now)
            }
        }
        return node
    }
}
