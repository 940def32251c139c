import TestTraits
import Testing

@testable import Harness

/// A node reports its pools in batches.
@Suite("Many pools", .sockets) struct ManyPoolsTests {
    @Test("each pool has separate counters, summed over the event loops")
    func counts() async throws {
        let backend = try Backend.responding()
        let yaml = """

            node: {threads: 2, state_directory: /nonexistent}
            admin: {address: "127.0.0.1:0"}
            listeners:
              web:
                address: "127.0.0.1:0"
                routes: [\((0..<300).map { "{match: {path: /\($0)}, pool: p\($0)}" }.joined(separator: ", "))]
            pools: {\((0..<300).map { #"p\#($0): {backends: ["\#(backend.address)"]}"# }.joined(separator: ", "))}
            """
        try await serve(yaml: yaml, stopping: [backend]) { node in
            let requested = [0, 127, 128, 299]
            for client in [try node.client(), try node.client()] {
                for number in requested { #expect(try client.exchange(Request.get("/\(number)")).status == 200) }
            }
            let lines = try await node.admin("/metrics").text.split(separator: "\n")
                .filter { $0.hasPrefix("apus_backend_requests_total{") && $0.contains("\(backend.address)") }
            #expect(lines.map { $0.hasSuffix(" 2") } == (0..<300).map(requested.contains))
        }
    }
}
