import TestSupport
import TestTraits
import Testing

@testable import Harness

@Suite(.sockets) struct GRPCWeightTests {
    @Test(arguments: [false, true]) func server_errors_lower_the_weight(isInTrailers: Bool) async throws {
        let backends = try ["14", "0"].map { status in
            try Backend.http2 { peer, _ in
                let head: TestHeaderList = [":status": "200", "content-type": "application/grpc"]
                let whole: TestHeaderList = [
                    ":status": "200", "content-type": "application/grpc", "grpc-status": status,
                ]
                while let stream = try peer.nextRequest() {
                    if isInTrailers { try peer.begin(head, stream: stream, isLast: false) }
                    try peer.begin(isInTrailers ? ["grpc-status": status] : whole, stream: stream)
                }
            }
        }
        defer { for backend in backends { backend.stop() } }
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            admin: {address: "127.0.0.1:0"}
            pools: {main: {protocol: h2, backends: \(backends.map(\.address))}}
            """
        try await serve(yaml: yaml) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let degraded = #"apus_backend_degraded{pool="main",backend="\#(backends[0].address)",reason="failures"}"#
            let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            // Failures are forgotten over time, so the requests continue until the weight is seen to be lower.
            while try await node.metric(degraded) != 1 {
                try #require(ContinuousClock.now < deadline)
                for _ in 0..<20 {
                    _ = try client.exchange(RawHTTP2Peer.request("POST", "/a/b", ("content-type", "application/grpc")))
                }
            }
        }
    }
}
