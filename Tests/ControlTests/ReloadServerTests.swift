import ApusConfiguration
import Synchronization
import TestTraits
import Testing

@testable import Control

@Suite("Reload over the admin endpoint", .sockets)
struct ReloadServerTests {
    private func sendRequest(_ outcome: ReloadOutcome) async throws -> Result<
        AdminClient.ReloadResponse, AdminClientError
    > {
        let admin = ServerHarness.admin(ServerHarness.loopback, Fixtures.sources(reload: { outcome }))
        return try await ServerHarness.with(admin) { endpoint in
            try await ServerHarness.blocking {
                do {
                    return .success(try AdminClient(of: endpoint).reload())
                } catch let error as AdminClientError {
                    return .failure(error)
                }
            }
        }
    }

    private func post(_ body: String, type: String = "Content-Type: application/json\r\n") -> String {
        "POST /v1/reload HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\(type)"
            + "Content-Length: \(body.utf8.count)\r\n\r\n\(body)"
    }

    @Test("a successful reload returns the node's status")
    func applied() async throws {
        #expect(try await sendRequest(.applied) == .success(.applied(Fixtures.status)))
    }

    @Test("a rejected reload returns every error")
    func refused() async throws {
        let reasons = ["apus.yaml:3:5: error: pools: \"quoted\", {odd}", "apus.yaml:4:1: error: second"]
        #expect(try await sendRequest(.rejected(reasons)) == .success(.rejected(reasons)))
    }

    @Test("a rejected reload is a 422 with a JSON body")
    func rejection() async throws {
        let admin = ServerHarness.admin(
            ServerHarness.loopback,
            Fixtures.sources(reload: { .rejected(["one", "two"]) })
        )
        let response = try await ServerHarness.with(admin) { try await ServerHarness.exchange(post(""), with: $0) }
        #expect(response.hasPrefix("HTTP/1.1 422 "))
        let message = #""message":"the configuration was rejected; nothing has changed""#
        #expect(response.hasSuffix("{\"error\":{\(message),\"reasons\":[\"one\",\"two\"]}}\n"))
    }

    @Test("a long error list is truncated with a note")
    func manyReasons() async throws {
        let response = try await sendRequest(.rejected((0..<5_000).map { "error \($0)" }))
        guard case .success(.rejected(let reported)) = response else {
            Issue.record("\(response)")
            return
        }
        #expect(reported.count == 1_001)
        #expect(reported.last == "... and 4000 more")
    }

    @Test("a node that cannot reload returns the reason")
    func unavailable() async throws {
        #expect(
            try await sendRequest(.unavailable("the node is shutting down"))
                == .failure(.rejected(status: 503, message: "the node is shutting down"))
        )
    }

    @Test("an invalid request does not trigger a reload")
    func wrongRequests() async throws {
        let reloads = Mutex(0)
        let admin = ServerHarness.admin(
            ServerHarness.loopback,
            Fixtures.sources(reload: {
                reloads.withLock { $0 += 1 }
                return .applied
            })
        )
        let responses = try await ServerHarness.with(admin) { endpoint in
            var responses: [String] = []
            for request in [
                post("", type: ""), post("{}", type: "Content-Type: text/plain\r\n"), post(#"{"force": true}"#),
                post("now"), "GET /v1/reload HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n",
                "PUT /v1/reload HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n",
            ] { responses.append(String(try await ServerHarness.exchange(request, with: endpoint).prefix(12))) }
            return responses
        }
        #expect(responses == [415, 415, 400, 400, 405, 405].map { "HTTP/1.1 \($0)" })
        #expect(reloads.withLock { $0 } == 0)
    }

    @Test("an empty body and an empty object are accepted", arguments: ["", "{}", " { } "])
    func bodies(body: String) async throws {
        let admin = ServerHarness.admin(ServerHarness.loopback, Fixtures.sources(reload: { .applied }))
        let response = try await ServerHarness.with(admin) { try await ServerHarness.exchange(post(body), with: $0) }
        #expect(response.hasPrefix("HTTP/1.1 200 OK\r\n"))
    }
}
