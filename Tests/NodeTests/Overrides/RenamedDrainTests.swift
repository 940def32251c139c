import TestTraits
import Testing

@testable import Harness

@Suite("Commands for a drained backend that was renamed", .sockets)
struct RenamedDrainTests {
    private func yaml(_ pool: String, _ first: String, _ second: String) -> String {
        """
        listeners: {web: {address: "127.0.0.1:0", pool: \(pool)}}
        admin: {address: "127.0.0.1:0"}
        pools: {\(pool): {backends: [{name: \(first), address: "127.0.0.1:1"}, {name: \(second), address: "127.0.0.1:2"}]}}
        """
    }

    private func drain(_ isDraining: Bool, _ pool: String, _ backend: String, at node: RunningNode) async throws {
        #expect(
            try await node.put("/v1/pools/\(pool)/backends/\(backend)", #"{"drain": \#(isDraining)}"#).status == 200
        )
    }

    private func isDraining(_ pool: String, _ backend: String, at node: RunningNode) async throws -> Bool {
        try await node.admin("/v1/pools/\(pool)/backends/\(backend)").text.contains(#""draining""#)
    }

    @Test func the_drain_is_listed_and_ended_under_the_new_names() async throws {
        try await serve(yaml: yaml("web", "a", "b"), stopping: []) { node async throws in
            try await drain(true, "web", "a", at: node)
            try await node.reload(yaml("shop", "c", "b"))
            #expect(try await isDraining("shop", "c", at: node))
            #expect(try await !isDraining("shop", "b", at: node))
            #expect(try await node.admin("/v1/decisions").text.contains(#""pool":"shop""#))
            try await drain(false, "shop", "c", at: node)
            #expect(try await !isDraining("shop", "c", at: node))
            try await node.reload(yaml("web", "a", "b"))
            #expect(try await !isDraining("web", "a", at: node))
        }
    }

    @Test(arguments: [false, true]) func a_command_for_its_old_name_leaves_it_drained(isDrain: Bool) async throws {
        try await serve(yaml: yaml("web", "a", "b"), stopping: []) { node async throws in
            try await drain(true, "web", "a", at: node)
            try await node.reload(yaml("web", "b", "a"))
            try await drain(isDrain, "web", "a", at: node)
            #expect(try await isDraining("web", "a", at: node) == isDrain)
            #expect(try await isDraining("web", "b", at: node))
        }
    }
}
