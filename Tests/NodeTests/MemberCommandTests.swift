import TestTraits
import Testing

@testable import Harness

@Suite("Commands about members", .sockets)
struct MemberCommandTests {
    private static let path = "/v1/members/two"

    @Test("a departed member is forgotten on all nodes, and a live one cannot be")
    func forget() async throws {
        let backend = try Backend.responding()
        let pools = "pools: {main: {backends: [\"\(backend.address)\"]}}"
        try await withCluster(pools: pools, stopping: [backend]) { cluster in
            let one = try await cluster.start("one", hasSocket: true)
            let two = try await cluster.start("two")
            let three = try await cluster.start("three", hasSocket: true)
            try await one.untilAlive("one", "two", "three")
            try await three.untilAlive("one", "two", "three")
            let rejection = try await one.delete(Self.path, over: cluster.adminSocket(of: "one"))
            #expect(
                rejection.status == 409
                    && rejection.text.contains("two is alive: only a member that is dead or has left")
            )
            let missing = try await one.delete("/v1/members/four", over: cluster.adminSocket(of: "one"))
            #expect(missing.status == 404)
            await two.beginShutdown()
            try two.untilEnded()
            for node in [one, three] {
                try await node.untilMembers("two to have left") {
                    $0.contains { $0.name == "two" && $0.state == "left" }
                }
            }
            let response = try await three.delete(Self.path, over: cluster.adminSocket(of: "three"))
            #expect(response.status == 200)
            for node in [one, three] { try await node.untilMembers("two to be forgotten") { $0.count == 2 } }
        }
    }
}
