import TestTraits
import Testing

@testable import Control

@Suite("Connectivity report formatting", .sockets)
struct ConnectivityFormattingTests {
    private func report(
        _ names: [String],
        failedPaths: [ConnectivityReport.FailedNetworkPath],
        _ change: (inout [ConnectivityReport.Member]) -> Void = { _ in }
    ) -> ConnectivityReport {
        var members = names.enumerated().map { ConnectivityReport.Member(name: $1, address: "10.0.0.\($0 + 1):7946") }
        change(&members)
        let ways = names.count * (names.count - 1)
        return ConnectivityReport(
            members: members,
            passingPathCount: ways - failedPaths.count,
            failedPaths: failedPaths
        )
    }

    @Test("a healthy cluster prints one line")
    func good() {
        let good = report(["a", "b", "c"], failedPaths: [])
        #expect(good.isHealthy)
        #expect(ReportFormatter.connectivity(good) == ["UDP and TCP work in both directions between all 3 members"])
        #expect(
            ReportFormatter.connectivity(report(["a"], failedPaths: [])) == [
                "no other member is known: there is nothing to check"
            ]
        )
    }

    @Test("a failed path gets a table row and a hint")
    func failedPath() {
        let bad = report(
            ["a", "b", "c"],
            failedPaths: [.init(from: "a", to: "b", isUDPReachable: false, isTCPReachable: true)]
        )
        #expect(!bad.isHealthy)
        #expect(
            ReportFormatter.connectivity(bad) == [
                "FROM  TO  UDP      TCP",
                "a     b   blocked  passes",
                "",
                "a does not reach b over UDP: does a firewall block traffic to 10.0.0.2:7946?",
            ]
        )
    }

    @Test("a member with all inbound or all outbound paths blocked gets one hint")
    func member() {
        let into = ["a", "b", "d"].map {
            ConnectivityReport.FailedNetworkPath(from: $0, to: "c", isUDPReachable: true, isTCPReachable: false)
        }
        let lines = ReportFormatter.connectivity(report(["a", "b", "c", "d"], failedPaths: into))
        #expect(lines.count == 6)
        #expect(
            lines.last?.hasPrefix("no member reaches c over TCP: is its port open for TCP at 10.0.0.3:7946") == true
        )
        let out = ["a", "b", "d"].map {
            ConnectivityReport.FailedNetworkPath(from: "c", to: $0, isUDPReachable: false, isTCPReachable: true)
        }
        let others = ReportFormatter.connectivity(report(["a", "b", "c", "d"], failedPaths: out))
        #expect(others.last?.hasPrefix("c reaches no member over UDP: ") == true && others.count == 6)
    }

    @Test("blocked inbound UDP also explains the member's outbound failures")
    func closed() {
        let into = ["a", "b"].map {
            ConnectivityReport.FailedNetworkPath(from: $0, to: "c", isUDPReachable: false, isTCPReachable: true)
        }
        let out = ["a", "b"].map {
            ConnectivityReport.FailedNetworkPath(from: "c", to: $0, isUDPReachable: false, isTCPReachable: true)
        }
        let lines = ReportFormatter.connectivity(report(["a", "b", "c"], failedPaths: into + out))
        #expect(lines.count == 7 && lines.last?.hasPrefix("no member reaches c over UDP: ") == true)
    }

    @Test("an unreachable dead member gets the hint to forget it")
    func lost() {
        let failedPaths = ["a", "b"].map {
            ConnectivityReport.FailedNetworkPath(from: $0, to: "c", isUDPReachable: false, isTCPReachable: false)
        }
        let lines = ReportFormatter.connectivity(
            report(["a", "b", "c"], failedPaths: failedPaths) {
                $0[2].isAlive = false
                $0[2].responseStatus = .unresponsive
            }
        )
        #expect(lines.count == 5)
        #expect(lines.last?.hasSuffix("To remove it permanently: apus members forget c") == true)
    }

    @Test("a member that did not report is listed, and fails the check")
    func unreported() {
        let silent = report(["a", "b"], failedPaths: []) { $0[1].responseStatus = .unresponsive }
        #expect(!silent.isHealthy)
        #expect(ReportFormatter.connectivity(silent).last?.hasPrefix("b did not respond") == true)
    }

    @Test("one firewall in a large cluster does not fill the screen")
    func many() {
        let names = (0..<100).map { "m\($0)" }
        let failedPaths = names.flatMap { from in
            names.filter { $0 != from }.map {
                ConnectivityReport.FailedNetworkPath(from: from, to: $0, isUDPReachable: false, isTCPReachable: true)
            }
        }
        let lines = ReportFormatter.connectivity(report(names, failedPaths: failedPaths))
        #expect(lines.contains("... and 9860 more"))
        #expect(lines.count <= 150)
    }
}
