import TestTraits
import Testing

@testable import Harness

@Suite("Hedged requests", .sockets)
struct HedgeTests {
    /// Two backends whose behavior depends on the attempt number, whichever is tried first.
    private static func backends(
        _ attempts: Monitor<Int>,
        _ act: @escaping @Sendable (Int, BackendConnection) throws -> Void
    ) throws -> [Backend] {
        let script: Backend.Script = { connection in
            while try connection.request() != nil {
                let attempt = attempts.update { count in
                    count += 1
                    return count
                }
                try act(attempt, connection)
            }
        }
        return [try Backend(script), try Backend(script)]
    }

    private static let pool = "passive_health: off\nretries: {per_try_timeout: 50ms, hedge: true}"

    @Test("the hedge's response is used if it arrives first")
    func secondWins() async throws {
        let ended = Monitor(false)
        let backends = try Self.backends(Monitor(0)) { attempt, connection in
            guard attempt == 1 else { return try connection.send(RawResponse.ok("\(attempt)")) }
            connection.waitForEnd()
            ended.update { $0 = true }
        }
        try await serve(backends[0], backends[1], pool: Self.pool) { (node: RunningNode) async throws in
            let client = try node.client()
            #expect(try client.get().text == "2")
            // The first attempt is cancelled.
            try ended.wait("the end of its connection") { $0 }
            #expect(try client.get().text == "3")
        }
    }

    @Test("the original response is used if it arrives first", arguments: [false, true])
    func firstWins(secondFails: Bool) async throws {
        let attempts = Monitor(0)
        let backends = try Self.backends(attempts) { attempt, connection in
            switch attempt {
            case 1:
                try attempts.wait("the second attempt") { $0 == 2 }
                try connection.send(RawResponse.ok("1"))
            case 2 where secondFails: connection.reset()
            case 2: connection.waitForEnd()
            default: try connection.send(RawResponse.ok("\(attempt)"))
            }
        }
        try await serve(backends[0], backends[1], pool: Self.pool) { (node: RunningNode) async throws in
            let client = try node.client()
            #expect(try client.get().text == "1")
            #expect(backends.map(\.requests.count) == [1, 1])
            #expect(try client.get().text == "3")
        }
    }

    private static let choosy = "passive_health: off\nretries: {on: [503], per_try_timeout: 50ms, hedge: true}"

    @Test(
        "after a retryable response, the request stays with the other attempt",
        arguments: [1, 2],
        [RawResponse.status("503 Service Unavailable", "busy"), "HTTP/1.1 200 OK\r\nContent-Length: x\r\n\r\n"]
    )
    func unwanted(refusing: Int, rejection: String) async throws {
        let attempts = Monitor(0)
        let halves = Monitor(0)
        let isRefused = Monitor(false)
        let backends = try Self.backends(attempts) { attempt, connection in
            try attempts.wait("the second attempt") { $0 >= 2 }
            guard attempt <= 2 else { return try connection.send(RawResponse.ok("\(attempt)")) }
            // Both heads arrive in two chunks, which must not be mixed up.
            let response = attempt == refusing ? rejection : RawResponse.ok("\(attempt)")
            if attempt != refusing { try halves.wait("the refusal's first bytes") { $0 == 1 } }
            try connection.send(String(response.prefix(20)))
            halves.update { $0 += 1 }
            if attempt == refusing {
                try halves.wait("the other answer's first bytes") { $0 == 2 }
            } else {
                try isRefused.wait("the refusal") { $0 }
            }
            try connection.send(String(response.dropFirst(20)))
            if attempt == refusing { isRefused.update { $0 = true } }
        }
        try await serve(backends[0], backends[1], pool: Self.choosy) { (node: RunningNode) async throws in
            let client = try node.client()
            let response = try client.get()
            #expect(response.status == 200)
            #expect(response.text == "\(3 - refusing)")
            #expect(backends.map(\.requests.count) == [1, 1])
            #expect(try client.get().text == "3")
        }
    }

    @Test("if both attempts fail, the client gets the later response")
    func bothRefuse() async throws {
        let attempts = Monitor(0)
        let isRefused = Monitor(false)
        let backends = try Self.backends(attempts) { attempt, connection in
            try attempts.wait("the second attempt") { $0 >= 2 }
            if attempt == 2 { try isRefused.wait("the first refusal") { $0 } }
            // The connection closes after the response, which shows that the node has read it.
            try connection.send(RawResponse.status("503 Service Unavailable", "\(attempt)", "Connection: close"))
            guard attempt == 1 else { return }
            connection.waitForEnd()
            isRefused.update { $0 = true }
        }
        try await serve(backends[0], backends[1], pool: Self.choosy) { (node: RunningNode) async throws in
            let response = try node.client().get()
            #expect(response.status == 503)
            #expect(response.text == "2")
            #expect(backends.map(\.requests.count) == [1, 1])
        }
    }

    @Test("a client disconnect cancels both attempts")
    func clientGone() async throws {
        let attempts = Monitor(0)
        let backends = try Self.backends(attempts) { _, connection in connection.waitForEnd() }
        try await serve(backends[0], backends[1], pool: Self.pool) { (node: RunningNode) async throws in
            let client = try node.client()
            try client.send(Request.get())
            try attempts.wait("the second attempt") { $0 == 2 }
            client.reset()
            for backend in backends { try backend.record.wait("the end of a connection") { $0.ended == [0] } }
        }
    }
}
