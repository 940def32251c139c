import NIOCore
import TestTraits
import Testing

@testable import Cluster

@Suite("Scheduling queries to members", .gossip)
struct PeerQuerySchedulerTests {
    private var scheduler = PeerQueryScheduler<String>(maxConnections: 64)

    private mutating func enqueue(_ count: Int, to member: String, deadline: NIODeadline = .distantFuture) {
        for _ in 0..<count { scheduler.enqueue(member, to: member, topic: nil, deadline: deadline) }
    }

    /// Returns the member of each query that starts, and "expired" for each that has expired.
    private mutating func start() -> [String] {
        var started: [String] = []
        while let next = scheduler.dequeue(now: .uptimeNanoseconds(100)) {
            started.append(next.hasExpired ? "expired" : next.query)
        }
        return started
    }

    @Test("concurrent calls reach every member of a large cluster", arguments: [33, 99, 1_024])
    mutating func largeCluster(size: Int) {
        let members = (0..<size).map { "n\($0)" }
        for member in members { enqueue(3, to: member) }
        var (running, ended) = (start(), [String]())
        while !running.isEmpty {
            #expect(running.count <= 64)
            let member = running.removeFirst()
            ended.append(member)
            scheduler.releaseConnection(to: member, responseTime: nil)
            running += start()
        }
        #expect(ended.sorted() == (members + members + members).sorted())
        #expect(ended.starts(with: members), "members take turns")
    }

    @Test("stalled members leave connections for the others")
    mutating func stalledMembers() {
        for (member, share) in [("a", 32), ("b", 16), ("c", 8)] {
            enqueue(1_000, to: member)
            #expect(start() == Array(repeating: member, count: share))
        }
        enqueue(1, to: "healthy")
        #expect(start() == ["healthy"])
    }

    @Test("a backlog does not hold up another topic")
    mutating func topics() {
        enqueue(1_000, to: "a")
        scheduler.enqueue("ban", to: "a", topic: "bans", deadline: .distantFuture)
        #expect(start().prefix(3) == ["a", "ban", "a"])
    }

    @Test("one lost query does not fail the queries to a member that still responds")
    mutating func packetLoss() {
        enqueue(40, to: "a")
        #expect(start().count == 32)
        scheduler.releaseConnection(to: "a", responseTime: .uptimeNanoseconds(200))
        scheduler.releaseConnection(to: "a", responseTime: nil)
        #expect(scheduler.removeWaitingQueries(to: "a", ifSilentSince: .uptimeNanoseconds(100)).isEmpty)
        #expect(scheduler.removeWaitingQueries(to: "a", ifSilentSince: .uptimeNanoseconds(300)).count == 8)
    }

    @Test("expired queries use no connection")
    mutating func expiry() {
        enqueue(100, to: "a", deadline: .uptimeNanoseconds(99))
        enqueue(32, to: "a", deadline: .uptimeNanoseconds(101))
        #expect(start() == Array(repeating: "expired", count: 100) + Array(repeating: "a", count: 32))
    }

    @Test("removed queries never start")
    mutating func removal() {
        for member in ["a", "b"] { enqueue(2, to: member) }
        #expect(scheduler.removeWaitingQueries(to: "a", ifSilentSince: .uptimeNanoseconds(1)) == ["a", "a"])
        #expect(start() == ["b", "b"])
        for member in ["a", "b"] { enqueue(1, to: member) }
        #expect(scheduler.removeWaitingQueries().sorted() == ["a", "b"])
        enqueue(1, to: "c")
        #expect(start() == ["c"])
    }
}
