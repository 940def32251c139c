import TestTraits
import Testing

@testable import Harness

@Suite(.sockets) struct RemovedBackendMetricTests {
    @Test func only_work_that_outlasts_a_removal_counts_as_former() async throws {
        let latch = ThreadLatch()
        let old = try Backend { connection in
            while let request = try connection.request() {
                if request.target == "/held" { try latch.wait() }
                try connection.send(RawResponse.ok())
            }
        }
        let new = try Backend.responding()
        func yaml(_ name: String, _ backend: Backend) -> String {
            """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            admin: {address: "127.0.0.1:0"}
            pools: {main: {backends: [{name: \(name), address: "\(backend.address)"}]}}
            """
        }
        try await serve(yaml: yaml("old", old), stopping: [old, new]) { (node: RunningNode) async throws in
            let initial = try await node.admin("/metrics").text
            #expect(initial.contains(#"apus_backend_responses_total{pool="main",backend="old",code="5xx"} 0"#))
            for _ in 0..<3 { #expect(try node.get().status == 200) }
            let held = try node.client()
            try held.send(Request.get("/held"))
            try old.record.wait("the held request") { $0.requests.count == 4 }
            try await node.reload(yaml("new", new))
            let removed = try await node.admin("/metrics").text
            #expect(!removed.contains("(former)") && !removed.contains(#"_total{pool="main",backend="old""#))
            latch.open()
            #expect(try held.response().status == 200)
            try await node.until(#"apus_backend_responses_total{pool="main",backend="(former)",code="2xx"}"#, is: 1)
            #expect(try await node.metric(#"apus_backend_requests_total{pool="main",backend="(former)"}"#) == 0)
        }
    }
}
