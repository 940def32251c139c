import TestSupport
import TestTraits
import Testing

@testable import Harness

@Suite("gRPC calls", .sockets)
struct GRPCProxyTests {
    private static let pool = "protocol: h2"

    private static func call(_ method: String) -> TestHeaderList {
        RawHTTP2Peer.request("POST", "/shop.Orders/\(method)", ("content-type", "application/grpc"), ("te", "trailers"))
    }

    /// A message with its prefix.
    private static func message(_ text: String) -> String {
        "\0\0\0\0\(Character(UnicodeScalar(UInt8(text.count))))\(text)"
    }

    private static let begin: TestHeaderList = [":status": "200", "content-type": "application/grpc"]

    /// A mock gRPC service that dispatches by method name.
    private static func service(_ name: String = "") throws -> Backend {
        try Backend.http2 { frames, _ in
            while let stream = try frames.nextRequest() {
                guard frames.partial(on: stream)["te"] == "trailers" else { throw WireError.malformed("no te") }
                switch frames.partial(on: stream)[":path"] {
                case "/shop.Orders/Unary":
                    let request = try frames.response(on: stream).text
                    try frames.begin(Self.begin, stream: stream, isLast: false)
                    try frames.sendData(name.isEmpty ? request : Self.message(name), on: stream)
                    try frames.begin(["grpc-status": "0"], stream: stream)
                case "/shop.Orders/Echo":
                    // Reply to each message as it arrives, and send a status at the end.
                    try frames.begin(Self.begin, stream: stream, isLast: false)
                    var count = 0
                    while !frames.partial(on: stream).isComplete {
                        try frames.read {
                            $0.partial(on: stream).body.count > count || $0.partial(on: stream).isComplete
                        }
                        let body = frames.partial(on: stream).body
                        try frames.sendData(String(decoding: body[count...], as: UTF8.self), on: stream)
                        count = body.count
                    }
                    try frames.begin(["grpc-status": "0", "grpc-message": "\(count)"], stream: stream)
                default:
                    let fields = [(":status", "200"), ("content-type", "application/grpc"), ("grpc-status", "12")]
                    try frames.begin(TestHeaderList(fields), stream: stream)
                }
            }
        }
    }

    @Test("a unary call returns its trailers, and a failed call is trailers-only")
    func unary() async throws {
        try await serve(Self.service(), pool: Self.pool) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let stream = try client.begin(Self.call("Unary"), isLast: false)
            try client.sendData(Self.message("hello"), on: stream, isLast: true)
            let response = try client.response(on: stream)
            #expect(response.text == Self.message("hello") && response.trailers?.first(name: "grpc-status") == "0")
            #expect(response["content-type"] == "application/grpc" && response["content-length"] == nil)
            let unknown = try client.begin(Self.call("Unknown"), isLast: false)
            try client.sendData(Self.message(""), on: unknown, isLast: true)
            let failed = try client.response(on: unknown)
            #expect(failed.isHeadersOnly && failed["grpc-status"] == "12" && failed["content-length"] == nil)
        }
    }

    @Test(
        "all trailers are forwarded, or just the status and message if there are too many",
        arguments: [0, 10, 30, 100]
    )
    func trailers(kilobytes: Int) async throws {
        let message = "bad%20call"
        var trailers: TestHeaderList = [
            "grpc-status": "3", "grpc-message": message, "date": "a", "retry-after": "1", "via": "b",
        ]
        for index in 0..<kilobytes {
            trailers.add(name: "x-\(index)-bin", value: String(repeating: "QUJD", count: 250))
        }
        let sent = trailers
        let backend = try Backend.http2 { frames, _ in
            while let stream = try frames.nextRequest() {
                _ = try frames.response(on: stream)
                try frames.begin(Self.begin, stream: stream, isLast: false)
                try frames.sendData(Self.message("x"), on: stream)
                try frames.begin(sent, stream: stream)
            }
        }
        try await serve(backend, pool: Self.pool) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let stream = try client.begin(Self.call("Any"), isLast: false)
            try client.sendData(Self.message(""), on: stream, isLast: true)
            let got = try #require(try client.response(on: stream).trailers)
            #expect(got.first(name: "grpc-status") == "3" && got.first(name: "grpc-message") == message)
            #expect(got.count == (kilobytes <= 30 ? sent.count : 2))
        }
    }

    @Test("request trailers are forwarded up to the header size limit")
    func requestTrailers() async throws {
        let backend = try Backend.http2 { frames, _ in
            while let stream = try frames.nextRequest() {
                let count = try frames.response(on: stream).trailers?.count ?? 0
                try frames.begin([":status": "204", "x-count": "\(count)"], stream: stream)
            }
        }
        try await serve(backend, pool: Self.pool) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            for kilobytes in [0, 10] {
                var trailers: TestHeaderList = ["date": "a", "via": "b", "retry-after": "1"]
                for index in 0..<kilobytes {
                    trailers.add(name: "x-\(index)", value: String(repeating: "a", count: 1_000))
                }
                let stream = try client.begin(Self.call("Any"), isLast: false)
                try client.sendData(Self.message(""), on: stream)
                try client.begin(trailers, stream: stream)
                #expect(try client.response(on: stream)["x-count"] == "\(trailers.count)")
            }
        }
    }

    @Test("a rate-limited call gets RESOURCE_EXHAUSTED")
    func rateLimit() async throws {
        try await serve(Self.service(), listener: "rate_limit: {requests: 1, per: 1h}", pool: Self.pool) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let statuses = try (0..<2).map { _ in try client.exchange(Self.call("Unknown"))["grpc-status"] }
            #expect(statuses == ["12", "8"])
        }
    }

    @Test("bidirectional streaming forwards messages as they arrive")
    func bothWays() async throws {
        try await serve(Self.service(), pool: Self.pool) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let stream = try client.begin(Self.call("Echo"), isLast: false)
            // The response headers arrive before the first message.
            try client.read { $0.partial(on: stream).headers != nil }
            var expected = ""
            for text in ["a", "bc", "def"] {
                try client.sendData(Self.message(text), on: stream)
                expected += Self.message(text)
                try client.read { $0.partial(on: stream).text == expected }
            }
            try client.sendData("", on: stream, isLast: true)
            let response = try client.response(on: stream)
            #expect(response.trailers?.first(name: "grpc-message") == "\(expected.utf8.count)" && response.reset == nil)
        }
    }

    @Test("each call of a connection is balanced")
    func balancing() async throws {
        try await serve(Self.service("x"), Self.service("y"), pool: Self.pool) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let responses = try (0..<6).map { _ in
                let stream = try client.begin(Self.call("Unary"), isLast: false)
                try client.sendData("", on: stream, isLast: true)
                return try client.response(on: stream).text.suffix(1)
            }
            #expect(responses.filter { $0 == "x" }.count == 3 && responses.filter { $0 == "y" }.count == 3)
        }
    }

    @Test("a local error is a trailers-only gRPC status and is logged")
    func ownResponses() async throws {
        let slow = try Backend.http2 { frames, _ in
            while try frames.nextRequest() != nil {}
        }
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                routes:
                  - {match: {path_prefix: /slow}, pool: slow}
                  - {match: {path_prefix: /gone}, pool: gone}
            pools:
              slow: {protocol: h2, timeouts: {response: 100ms}, backends: ["\(slow.address)"]}
              gone: {protocol: h2, backends: ["unix:\(directory.path)/none"]}
            log: {access: "\(directory.path)/log"}
            """
        try await serve(yaml: yaml, stopping: [slow]) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            for (path, status) in [("/slow", "4"), ("/gone", "14"), ("/none", "12")] {
                let fields = RawHTTP2Peer.request("POST", path, ("content-type", "application/grpc+proto"))
                let response = try client.exchange(fields)
                #expect(
                    response.status == 200 && response["grpc-status"] == status && response.isHeadersOnly,
                    "\(path)"
                )
                #expect(response["content-type"] == "application/grpc" && response["proxy-status"] != nil)
            }
            // This does not apply to gRPC-Web.
            let other = RawHTTP2Peer.request("POST", "/none", ("content-type", "application/grpc-web"))
            #expect(try client.exchange(other).status == 404)
            await node.beginShutdown()
            client.stream.close()
            try node.untilEnded()
        }
        let lines = try directory.text(of: "log").split(separator: "\n")
        #expect(lines.count == 4 && lines[0].contains(#""status":200,"grpc_status":4,"#))
        #expect(!lines[3].contains("grpc_status"))
    }

    @Test("an idle call lasts until the pool's timeout and then gets a status")
    func quietCalls() async throws {
        let isWaiting = Monitor(false)
        let backend = try Backend.http2 { frames, _ in
            while let stream = try frames.nextRequest() {
                if frames.partial(on: stream)[":path"] == "/late" {
                    isWaiting.update { $0 = true }
                    // Both sides are idle until the client sends data.
                    try frames.read { !$0.partial(on: stream).body.isEmpty }
                }
                try frames.begin(Self.begin, stream: stream, isLast: false)
                try frames.sendData(Self.message("a"), on: stream)
            }
        }
        let pool = "\(Self.pool)\ntimeouts: {idle: 1s}"
        try await serve(backend, listener: "timeouts: {body: 50ms}", pool: pool) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let fields = RawHTTP2Peer.request("POST", "/late", ("content-type", "application/grpc"), ("te", "trailers"))
            let stream = try client.begin(fields, isLast: false)
            try isWaiting.wait("the call") { $0 }
            // Wait for longer than the body timeout.
            #expect(try node.exchange("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n").status == 408)
            try client.sendData(Self.message("b"), on: stream)
            let response = try client.response(on: stream)
            #expect(response.text == Self.message("a") && response.trailers?.first(name: "grpc-status") == "14")
            #expect(response.trailers?.first(name: "grpc-message") == "response_stalled")
        }
    }

    @Test("gRPC health checks call the health service on any port", arguments: [false, true])
    func checks(isPortNamed: Bool) async throws {
        let state = Monitor<UInt8>(1)
        let services = Monitor<Set<String>>([])
        let backend = try Backend.http2 { frames, _ in
            while let stream = try frames.nextRequest() {
                let request = try frames.response(on: stream)
                if request[":path"] == "/grpc.health.v1.Health/Check" {
                    services.update { _ = $0.insert(String(decoding: request.body.dropFirst(7), as: UTF8.self)) }
                    try frames.begin(Self.begin, stream: stream, isLast: false)
                    let message = Frame(type: Frame.Kind.data, stream: stream, payload: [0, 0, 0, 0, 2, 8, state.now])
                    try frames.send(message)
                    try frames.begin(["grpc-status": "0"], stream: stream)
                } else {
                    try frames.begin([":status": "204"], stream: stream)
                }
            }
        }
        let port = isPortNamed ? ", port: \(backend.address.drop { $0 != ":" }.dropFirst())" : ""
        let times = "interval: 20ms, timeout: 5s, unhealthy_threshold: 1"
        let check = "health_check: {type: grpc, service: shop.Orders, \(times)\(port)}"
        try await serve(backend, pool: "\(Self.pool)\n\(check)") { node in
            try await node.untilReady()
            #expect(try node.get().status == 204)
            #expect(services.now == ["shop.Orders"])
            state.update { $0 = 2 }
            while try node.get().status != 503 {}
            state.update { $0 = 1 }
            while try node.get().status != 204 {}
        }
    }
}
