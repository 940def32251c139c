import ApusConfiguration
import Base
import TestTraits
import Testing

@testable import Harness

/// One client requesting a URL that always fails must not eject an otherwise healthy backend.
@Suite("Broken pages", .sockets)
struct BrokenPageTests {
    /// How a backend fails on `/broken`.
    enum FailureMode: String, CaseIterable {
        case status500 = "500 No"
        case status501 = "501 No"
        case status502 = "502 No"
        case status503 = "503 No"
        case status504 = "504 No"
        /// Never responds.
        case silence
        /// Stalls in the middle of the response.
        case half
        /// Responds with invalid HTTP.
        case garbage

        func response(_ connection: BackendConnection) throws {
            switch self {
            case .silence: connection.waitForEnd()
            case .half:
                try connection.send("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf")
                connection.waitForEnd()
            case .garbage: try connection.send("what?\r\n\r\n")
            default: try connection.send(RawResponse.status(rawValue))
            }
        }
    }

    /// A backend on which every path below `/broken` fails.
    private func backend(_ mode: FailureMode) throws -> Backend {
        try Backend { connection in
            while let request = try connection.request() {
                if request.target.hasPrefix("/broken") {
                    try mode.response(connection)
                } else {
                    try connection.send(RawResponse.ok())
                }
            }
        }
    }

    private func yaml(_ backends: [Backend], timeout: String = "20s", pool: String = "") -> String {
        """
        listeners:
          web: {address: "127.0.0.1:0", pool: main}
        pools:
          main:
            backends: [\(backends.map { "\"\($0.address)\"" }.joined(separator: ", "))]
            passive_health: {consecutive_failures: 3, base_ejection: 1h, max_ejection: 1h}
            timeouts: {response: \(timeout), idle: \(timeout)}
            keepalive: 0
            \(pool)
        admin: {address: "127.0.0.1:0"}
        """
    }

    /// Sends a request on a new connection and waits for any outcome.
    private func sendRequest(_ node: RunningNode, _ path: String, from host: String = "127.0.0.1") throws {
        let client = try Client(node.endpoint, from: .ip(host, port: 0))
        try client.send(Request.get(path, "Connection: close"))
        try unlessClosed { try client.stream.readToEnd() }
    }

    /// The number of ejections, once the control loop has processed all failures.
    private func ejections(_ node: RunningNode, _ backends: [Backend]) async throws -> Int {
        var sum = 0
        for backend in backends {
            sum += try await node.metric("apus_backend_ejections_total{pool=\"main\",backend=\"\(backend.address)\"}")
        }
        return sum
    }

    /// Waits until one of the two backends is ejected, since both cannot be.
    private func untilEjection(_ node: RunningNode, _ backends: [Backend]) async throws {
        let end = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
        while try await ejections(node, backends) == 0 { try #require(ContinuousClock.now < end) }
    }

    @Test("one client reloading a broken page causes no ejection, however it fails", arguments: FailureMode.allCases)
    func reloads(mode: FailureMode) async throws {
        let backends = [try backend(mode), try backend(mode)]
        let timeout = mode == .silence || mode == .half ? "50ms" : "20s"
        try await serve(yaml: yaml(backends, timeout: timeout), stopping: backends) { node async throws in
            for number in 0..<12 { try sendRequest(node, "/broken?\(number)") }
            #expect(backends.allSatisfy { $0.requests.count == 6 })
            #expect(try await ejections(node, backends) == 0)
        }
    }

    @Test(
        "retries of a broken page cause no ejection",
        arguments: ["on: [503]", "on: [503], non_idempotent: true"]
    )
    func retried(retries: String) async throws {
        let backends = [try backend(.status503), try backend(.status503)]
        try await serve(yaml: yaml(backends, pool: "retries: {\(retries)}"), stopping: backends) { node async throws in
            for _ in 0..<8 { try sendRequest(node, "/broken") }
            #expect(backends.map { $0.requests.count }.reduce(0, +) > 8)
            #expect(try await ejections(node, backends) == 0)
        }
    }

    @Test("mirrored requests for a broken page cause no ejection")
    func mirrored() async throws {
        let shadows = [try backend(.status503), try backend(.status503)]
        let front = try Backend.responding()
        let yaml = yaml(shadows).replacing("pool: main}", with: "routes: [{mirror: {pool: main}, pool: front}]}")
            .replacing("pools:\n", with: "pools:\n  front: {backends: [\"\(front.address)\"]}\n")
        try await serve(yaml: yaml, stopping: shadows + [front]) { node in
            for _ in 0..<12 { try sendRequest(node, "/broken") }
            try await node.until(#"apus_requests_total{pool="main",code="503"}"#, is: 12)
            #expect(try await ejections(node, shadows) == 0)
        }
    }

    @Test("many pages that fail, or one that fails for many clients, eject a backend", arguments: [false, true])
    func manyFailures(isByClient: Bool) async throws {
        let backends = [try backend(.status503), try backend(.status503)]
        try await serve(yaml: yaml(backends), stopping: backends) { node in
            for number in 0..<6 {
                if isByClient {
                    try sendRequest(node, "/broken", from: "127.0.0.\(10 + number)")
                } else {
                    try sendRequest(node, "/broken/\(number)")
                }
            }
            try await untilEjection(node, backends)
        }
    }

    @Test(
        "502, 503, 504 and missing responses on many pages eject a backend, and other statuses do not",
        // A response with a valid head resets the failure streak.
        arguments: FailureMode.allCases.filter { $0 != .half }
    )
    func counted(mode: FailureMode) async throws {
        let backends = [try backend(mode), try backend(mode)]
        let timeout = mode == .silence ? "50ms" : "20s"
        try await serve(yaml: yaml(backends, timeout: timeout), stopping: backends) { node in
            for number in 0..<6 { try sendRequest(node, "/broken/\(number)") }
            if mode == .status500 || mode == .status501 {
                #expect(try await ejections(node, backends) == 0)
            } else {
                try await untilEjection(node, backends)
            }
        }
    }

    @Test(
        "the counted statuses and the deduplication window are configurable",
        arguments: ["500", "[500, 501]", "\"500-599\""]
    )
    func configured(statuses: String) async throws {
        let backends = [try backend(.status500), try backend(.status500)]
        let yaml = yaml(backends).replacing("{consecutive", with: "{statuses: \(statuses), window: 0s, consecutive")
        try await serve(yaml: yaml, stopping: backends) { node in
            for _ in 0..<6 { try sendRequest(node, "/broken") }
            try await untilEjection(node, backends)
        }
    }

    @Test("broken connections always count as failures")
    func brokenConnections() async throws {
        let good = try Backend.responding()
        let bad = try Backend { connection in _ = try connection.request() }
        try await serve(yaml: yaml([bad, good]), stopping: [bad, good]) { node in
            for _ in 0..<6 { try sendRequest(node, "/broken") }
            try await node.until("apus_backend_ejections_total{pool=\"main\",backend=\"\(bad.address)\"}", is: 1)
        }
    }
}
