import Gossip
import NIOConcurrencyHelpers
import NIOCore
import TestTraits
import Testing

@testable import Cluster

@Suite("Joining", .gossip, .timeLimit(.minutes(3)))
struct JoiningTests {
    @Test("a lone node joins immediately and sees itself")
    func alone() async throws {
        let one = try TestNode("one")
        try await one.start()
        try await withNodes([one]) {
            try await one.observed.until { $0.joins == 1 && $0.view?.liveMembers.count == 1 }
            let report = await one.service.report()
            #expect(report.members.map(\.identity.name) == ["one"])
            #expect(report.isJoined && report.isInsecure && report.members[0].isLocal)
        }
    }

    @Test("three nodes join through one seed and exchange load and health reports")
    func three() async throws {
        let one = try TestNode("one")
        let seed = try await one.start()
        let two = try TestNode("two", seeds: [seed])
        let three = try TestNode("three", seeds: [seed])
        let key = BackendKey(rawValue: 7)
        two.load.withLockedValue {
            $0 = LoadReport(
                backendCounts: [.init(key: key, inFlight: 5)],
                inFlight: 5,
                sharedSocketConnections: 9,
                acceptCounter: 11
            )
        }
        two.healthReports.withLockedValue {
            $0 = [HealthReport(key: key, isUp: true, consecutiveResults: 3, ageMilliseconds: 10)]
        }
        try await two.start()
        try await three.start()
        try await withNodes([one, two, three]) {
            try await one.untilOthers("two", "three")
            try await two.untilOthers("one", "three")
            try await three.untilOthers("one", "two")
            for node in [two, three] {
                try await node.observed.until { $0.joins == 1 }
                #expect(node.observed.value.othersWhenJoined.contains("one"))
            }
            for node in [one, three] {
                try await node.observed.until { observations in
                    observations.loads[two.identity]?.contains { $0.backendCounts.first?.inFlight == 5 } ?? false
                }
                try await node.observed.until {
                    $0.healthReports[two.identity]?.contains { $0.key == key && $0.isUp } ?? false
                }
            }
            let member = await one.service.report().members.first { $0.identity.name == "two" }
            #expect(member?.inFlight == 5 && member?.connections == 9 && member?.acceptCounter == 11)
            #expect(member?.timeSinceLastSeen.map { $0 < .seconds(5) } ?? false)
            #expect(member?.metadata.zone == "here")
        }
    }

    @Test("addresses are logged in configuration syntax", arguments: ["127.0.0.1", "::1"])
    func addressesInLog(ip: String) async throws {
        let node = try TestNode("one", bind: SocketAddress(ipAddress: ip, port: 0))
        let port = try await node.start().port
        try await withNodes([node]) {
            let text = ip == "::1" ? "[::1]:\(port)" : "127.0.0.1:\(port)"
            try await node.log.until("gossiping", "address=\(text) ", "advertise=\(text) ", "key_id=none")
            let taken = try TestNode("two", bind: SocketAddress(ipAddress: ip, port: port))
            let error = await #expect(throws: ClusterError.self) { try await taken.start() }
            let words = "cluster: cannot listen on \(text): "
            #expect(error.map { "\($0)".hasPrefix(words) && "\($0)".contains("Address already in use") } ?? false)
            #expect(error.map { !"\($0)".contains("errno") } ?? false)
        }
    }

    @Test("changed health reports are sent with the next load report")
    func healthReportsChange() async throws {
        let one = try TestNode("one")
        let seed = try await one.start()
        let two = try TestNode("two", seeds: [seed], interval: .milliseconds(300))
        try await two.start()
        try await withNodes([one, two]) {
            try await two.untilOthers("one")
            let key = BackendKey(rawValue: 7)
            for streak in 1...3 as ClosedRange<UInt16> {
                two.healthReports.withLockedValue {
                    $0 = [HealthReport(key: key, isUp: streak != 2, consecutiveResults: streak, ageMilliseconds: 0)]
                }
                two.service.healthReportsChanged()
                try await one.observed.until { observations in
                    observations.healthReports[two.identity]?.contains {
                        $0.isUp == (streak != 2) && $0.consecutiveResults == streak
                    }
                        ?? false
                }
            }
        }
    }
}
