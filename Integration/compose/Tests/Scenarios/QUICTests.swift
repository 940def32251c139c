import Foundation
import Scene
import Testing

extension Scenarios {
    /// HTTP/3 survives a rolling restart under load, and a download migrates to another port and another host.
    @Test(.scenario(.quic), .enabled(if: ScenarioName.quic.isChosen), .timeLimit(.minutes(4)))
    func quic() async throws {
        try await together(ApusHost.all) { try await $0.shell("sh /opt/scene/http3-host.sh") }
        try await Scene.awaitWhole(within: .seconds(60))
        try await Self.downloadWhileMoving(Scenario.current)
        try await Self.restartUnderLoad(Scenario.current)
    }

    private struct Download: Decodable {
        var sum: String
        var moves: Int
    }

    private struct Requests: Decodable {
        var requests: Int
        var failures: [String]
    }

    private static func downloadWhileMoving(_ scenario: Scenario) async throws {
        let got: Download = try await client(["download", ApusHost.first.frontAddress, ApusHost.second.frontAddress])
        let sum = try await ApusHost.first.shell("sha256sum /srv/www/large")
        let forwarded = try await together(ApusHost.second.instances) {
            Int(try await $0.counter("apus_quic_packets_total", with: "forwarded"))
        }.reduce(0, +)
        scenario.figure("a download moved \(got.moves) times; \(forwarded) packets went through another host")
        scenario.expect(sum.hasPrefix(got.sum), "the download did not arrive whole")
        scenario.expect(got.moves == 2 && forwarded > 0, "the download did not move to another host")
    }

    private static func restartUnderLoad(_ scenario: Scenario) async throws {
        let end = "/tmp/end-\(UUID())"
        async let load: Requests = client(["load", end] + ApusHost.all.map(\.frontAddress))
        do {
            for node in Instance.all {
                try await awaitRequests(at: node)
                try await node.host.shell("systemctl restart \(node.unit)")
                try await awaitRequests(at: node)
            }
        } catch {
            scenario.fail("\(error)")
        }
        try await Docker.run(in: "front", ["touch", end])
        let result = try await load
        scenario.figure("six restarts: \(result.requests) requests, \(result.failures.count) failed")
        scenario.expect(result.failures.isEmpty, "requests failed: \(result.failures.prefix(5))")
    }

    private static func awaitRequests(at node: Instance) async throws {
        try await eventually("\(node) gets requests by HTTP/3", within: .seconds(30), every: .milliseconds(200)) {
            try await node.counter("apus_listener_requests_total", with: "version=\"3\"") > 0
        }
    }

    /// Runs the clients in HAProxy's container, since HAProxy does not forward UDP.
    private static func client<Result: Decodable>(_ words: [String]) async throws -> Result {
        let said = try await Docker.run(in: "front", ["python3", "/opt/scene/http3.py"] + words, within: .seconds(200))
        return try JSONDecoder().decode(Result.self, from: Data(said.utf8))
    }
}
