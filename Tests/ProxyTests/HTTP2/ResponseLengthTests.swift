import TestSupport
import TestTraits
import Testing

@testable import Proxy

/// HTTP/2 responses whose body may contradict their Content-Length (RFC 9113 section 8.1.1).
@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct ResponseLengthTests {
    @Test(arguments: [0, 3, 5, 6, 7]) func a_grpc_call_succeeds_only_with_the_declared_length(length: Int) throws {
        try TwoSites.run(pools: ", protocol: h2") { sites, harness in
            let (client, type) = (SimulatedHTTP2Peer(try harness.client(), isServer: false), "application/grpc")
            let id = client.request(
                [":method": "POST", ":scheme": "http", ":path": "/", ":authority": "a", "content-type": type],
                body: [0]
            )
            harness.settle()
            let backend = try sites.http2Backend()
            backend.begin(
                [":status": "200", "content-type": type, "content-length": "\(length)"],
                on: 1,
                isLast: false
            )
            for _ in 0..<2 { backend.sendPart([1, 2, 3], on: 1) }
            backend.begin(["grpc-status": "0"], on: 1, isLast: true)
            harness.settle()
            client.read()
            let status = try #require(client.streams[id]?.sections.last?.first(name: "grpc-status"))
            #expect((status == "0") == (length == 6))
        }
    }

    @Test(arguments: [("HEAD", "200"), ("GET", "304")]) func some_responses_have_no_body(method: String, status: String)
        throws
    {
        try TwoSites.run(pools: ", protocol: h2") { sites, harness in
            let client = try sites.request(method: method)
            let head: TestHeaderList = [":status": status, "content-type": "application/grpc", "content-length": "5"]
            try sites.http2Backend().begin(head, on: 1, isLast: true)
            harness.settle()
            #expect(client.text.hasPrefix("HTTP/1.1 \(status) ") && !client.isClosed)
        }
    }

    @Test(arguments: ["", "c"]) func excess_data_that_arrives_with_the_body_fails_it(excess: String) throws {
        try TwoSites.run(pools: ", protocol: h2") { sites, harness in
            let client = try sites.request()
            let backend = try sites.http2Backend()
            backend.begin([":status": "200", "content-length": "2"], on: 1, isLast: false)
            backend.wire.send(
                Frame(type: Frame.Kind.data, stream: 1, payload: Array("ab".utf8)).bytes
                    + Frame(type: Frame.Kind.data, flags: 1, stream: 1, payload: Array(excess.utf8)).bytes
            )
            #expect(sites.read(client) == (excess.isEmpty ? "ab" : "") && client.isClosed != excess.isEmpty)
        }
    }
}
