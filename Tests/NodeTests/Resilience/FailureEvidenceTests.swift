import TestTraits
import Testing

@testable import Harness

@Suite(.sockets) struct FailureEvidenceTests {
    @Test(arguments: ["round_robin", "consistent_hash, hash_key: '${path}'"])
    func reports_show_why_a_failing_backend_gets_traffic(algorithm: String) async throws {
        let good = try Backend.responding(RawResponse.status("200 OK", ""))
        let bad = try Backend.responding(RawResponse.status("500 Error", ""))
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            admin: {address: "127.0.0.1:0"}
            pools:
              main: {algorithm: \(algorithm),
                backends: [{name: good, address: "\(good.address)"}, {name: bad, address: "\(bad.address)"}]}
            """
        try await serve(yaml: yaml, stopping: [good, bad]) { (node: RunningNode) async throws in
            var (pools, failures) = ("", 0)
            for _ in 0..<10_000 where !pools.contains("recent_failures") {
                failures += try (0..<30).count { try node.get("/\($0)").status == 500 }
                pools = try await node.admin("/v1/pools").text.filter { !$0.isWhitespace }
            }
            #expect(pools.ranges(of: "recent_failures").count == 1)
            #expect(pools.contains(#""last_error":"status500""#) && pools.contains("traffic_reason"), "\(pools)")
            try await node.until(#"apus_backend_responses_total{pool="main",backend="bad",code="5xx"}"#, is: failures)
            try await node.until(#"apus_backend_response_seconds_count{pool="main",backend="bad"}"#, is: failures)
        }
    }
}
