import TestSupport
import TestTraits
import Testing

@testable import Gossip

/// Connectivity surveys between members.
@Suite struct ClusterWideConnectivitySurveyTests {
    /// Runs a survey from one node and returns its result and duration.
    private func survey(
        _ network: inout GossipTestNetwork,
        at index: Int = 0,
        atMost limit: Duration = .seconds(16)
    ) throws -> (findings: ConnectivitySurveyResult, time: Duration) {
        network.nodes[index].findings = []
        network.deliver(.surveyConnectivity, to: index)
        let time = network.run(atMost: limit) { !$0.nodes[index].findings.isEmpty }
        return (try #require(network.nodes[index].findings.first), try #require(time))
    }

    private func cluster(_ count: Int, seed: UInt64 = 5) throws -> GossipTestNetwork {
        var network = GossipTestNetwork(seed: seed)
        for index in 0..<count { network.add("n\(index)", seeds: [0]) }
        let isKnown = { (network: GossipTestNetwork) in
            network.isConverged
                && network.nodes.allSatisfy { $0.view?.minProtocolVersion == GossipProtocolVersion.current }
        }
        try #require(network.run(atMost: .seconds(20), until: isKnown) != nil)
        return network
    }

    @Test func light_packet_loss_is_not_reported() throws {
        var network = try cluster(5)
        network.loss = 0.05
        let (findings, time) = try survey(&network, at: 3)
        #expect(findings.members.map(\.name) == (0..<5).map { "n\($0)" })
        #expect(findings.members.allSatisfy { $0.isLive && $0.status == .responded })
        #expect(findings.workingNetworkPathCount == 20 && findings.failedPaths == [])
        #expect(time <= .seconds(4))
    }

    @Test func directions_and_transports_are_reported_separately() throws {
        var network = try cluster(4)
        // n2 can still reply to n1, as behind a stateful firewall.
        network.isTCPBlocked = { $0 == 1 && $1 == 2 }
        var findings = try survey(&network).findings
        #expect(findings.failedPaths == [.init(from: "n1", to: "n2", isUDPReachable: true, isTCPReachable: false)])
        #expect(findings.workingNetworkPathCount == 11)
        network.isTCPBlocked = { _, _ in false }
        network.isUDPBlocked = { $0 == 3 && $1 == 1 || $0 == 1 && $1 == 3 }
        findings = try survey(&network).findings
        #expect(
            findings.failedPaths == [
                .init(from: "n1", to: "n3", isUDPReachable: false, isTCPReachable: true),
                .init(from: "n3", to: "n1", isUDPReachable: false, isTCPReachable: true),
            ]
        )
    }

    @Test func peers_report_on_an_unreachable_member() throws {
        var network = try cluster(3)
        network.isTCPBlocked = { $1 == 2 }
        let findings = try survey(&network).findings
        #expect(findings.members.map(\.status) == [.responded, .responded, .unreachable])
        #expect(findings.failedPaths.map(\.from) == ["n0", "n1"])
        #expect(
            findings.failedPaths.allSatisfy { $0.to == "n2" && $0.isUDPReachable == true && $0.isTCPReachable == false }
        )
    }

    @Test func a_member_that_died_lately_is_looked_for_and_one_that_left_is_not() throws {
        var network = try cluster(4)
        network.nodes[2].isUp = false
        network.deliver(.leave, to: 3)
        network.run(for: .seconds(8))
        network.nodes[3].isUp = false
        var findings = try survey(&network).findings
        #expect(findings.members.map(\.name) == ["n0", "n1", "n2"])
        #expect(findings.members.map(\.isLive) == [true, true, false])
        #expect(findings.failedPaths.map(\.to) == ["n2", "n2"])
        network.deliver(.forgetMember("n2"), to: 1)
        network.run(for: .seconds(1))
        findings = try survey(&network).findings
        #expect(findings.members.map(\.name) == ["n0", "n1"] && findings.failedPaths == [])
    }

    @Test(.long) func a_hundred_members_are_queried_in_seconds_with_few_exchanges_at_a_time() throws {
        var network = try cluster(100, seed: 8)
        network.deliver(.surveyConnectivity, to: 0)
        var most = 0
        let time = network.run(atMost: .seconds(16)) { network in
            most = max(most, network.nodes.map { $0.machine.pendingTCPRequests.count }.max() ?? 0)
            return !network.nodes[0].findings.isEmpty
        }
        let findings = try #require(network.nodes[0].findings.first)
        print("figure: 100 members asked whom they reach:", try #require(time), "with", most, "exchanges at a time")
        #expect(findings.workingNetworkPathCount == 9_900 && findings.failedPaths == [])
        #expect(most <= 12)
        #expect(network.isConverged)
    }

    @Test func check_runs_once_per_survey_and_is_shared_while_running() throws {
        var harness = GossipHarness.running(3)
        func requestSurvey(_ survey: UInt64) throws -> ConnectivityResponse {
            let names = [1, 2].map { GossipHarness.target($0).nameHash } + [77]
            let messages = harness.sendRequest(3) {
                $0.writeConnectivityRequest(ConnectivityRequest(surveyID: survey, memberNameHashes: names))
            }
            .response
            let responses = messages?.compactMap { if case .pathResponse(let response) = $0 { response } else { nil } }
            return try #require(responses?.first)
        }
        #expect(
            try requestSurvey(1)
                == ConnectivityResponse(
                    isFinished: false,
                    entries: [1, 2].map {
                        .init(nameHash: GossipHarness.target($0).nameHash, result: ConnectivityResult())
                    }
                )
        )
        #expect(try !requestSurvey(2).isFinished)
        // m1 acks a ping, and no member responds to a TCP probe.
        let ping = try #require(harness.recorded.sent(to: 1).compactMap(\.ping).last)
        harness.deliver(1) { $0.writeProbeResponse(.ack, sequence: ping.sequence) }
        for exchange in harness.recorded.exchanges {
            harness.step(.exchangeEnded(id: exchange.id, response: nil, sender: nil))
        }
        harness.advance(.seconds(2))
        for survey in [1, 2] as [UInt64] {
            let response = try requestSurvey(survey)
            #expect(response.isFinished)
            #expect(response.entries.map(\.result.isUDPReachable) == [true, false])
            #expect(response.entries.map(\.result.isTCPReachable) == [false, false])
        }
        #expect(try !requestSurvey(3).isFinished)
    }
}
