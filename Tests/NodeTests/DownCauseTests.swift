import TestTraits
import Testing

@testable import Harness

@Suite("Why a backend is down", .sockets)
struct DownCauseTests {
    /// Polls `/v1/pools` until the first backend's down reason matches, and returns it.
    private func reason(_ node: RunningNode, until isWanted: (String) -> Bool = { _ in true }) async throws -> String {
        let end = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
        while true {
            let text = try await node.admin("/v1/pools").text
            if let start = text.firstRange(of: #""down":{"reason":""#)?.upperBound,
                let stop = text[start...].firstIndex(of: "\"")
            {
                let reason = String(text[start..<stop])
                if isWanted(reason) { return reason }
            }
            if ContinuousClock.now > end { throw WireError.hang("waiting for a reason in \(text)") }
        }
    }

    private static let check = "health_check: {interval: 50ms, timeout: 60s}"
    private static let admin = "admin: {address: \"127.0.0.1:0\"}"

    @Test(
        "the reason is the exact result of the last health check",
        arguments: [
            (RawResponse.status("503 No"), "60s", "status 503"),
            (RawResponse.ok("maintenance"), "60s", "status 200, but not the expected body"),
            ("what?\r\n\r\n", "60s", "invalid response"), ("", "50ms", "response timeout"),
        ]
    )
    func checks(response: String, timeout: String, reason: String) async throws {
        let backend = try Backend { connection in
            while try connection.request() != nil { try connection.send(response) }
        }
        let pool = "health_check: {interval: 50ms, expect: fine, timeout: \(timeout)}"
        try await serve(backend, pool: pool, rest: Self.admin) { node async throws in
            #expect(try await self.reason(node) == reason)
        }
    }

    @Test("a failed connection is reported as the reason")
    func rejection() async throws {
        let backend = try Backend.refusing()
        try await serve(backend, pool: Self.check, rest: Self.admin) { node async throws in
            #expect(try await self.reason(node) == "connection refused")
        }
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            pools: {main: {backends: ["nowhere:80"], health_check: {interval: 50ms}}}
            \(Self.admin)
            """
        try await serve(yaml: yaml, hosts: HostsFile(text: "")) { node async throws in
            #expect(try await self.reason(node) == "its host name has no address")
        }
    }

    @Test("the reason follows the check results, and clears on the first success")
    func follows() async throws {
        let status = Monitor("503 No")
        let backend = try Backend { connection in
            while try connection.request() != nil { try connection.send(RawResponse.status(status.now)) }
        }
        try await serve(backend, pool: Self.check, rest: Self.admin) { node async throws in
            #expect(try await self.reason(node) == "status 503")
            status.update { $0 = "404 No" }
            #expect(try await self.reason(node) { $0 != "status 503" } == "status 404")
            status.update { $0 = "200 OK" }
            try await node.until("apus_backend_up{pool=\"main\",backend=\"\(backend.address)\"}", is: 1)
            #expect(try await node.admin("/v1/pools").text.contains(#""down":null"#))
        }
    }

    @Test("further failed checks do not reset the down time")
    func since() async throws {
        let begin = ContinuousClock.now
        let backend = try Backend.refusing()
        try await serve(backend, pool: "health_check: {interval: 20ms}", rest: Self.admin) { node async throws in
            _ = try await self.reason(node)
            var last = -1.0
            for _ in 0..<20 {
                let text = try await node.admin("/v1/pools").text
                let start = try #require(text.firstRange(of: #""seconds":"#)?.upperBound)
                let seconds = try #require(Double(text[start...].prefix { $0 != "}" }))
                #expect(seconds > last && .seconds(seconds) < ContinuousClock.now - begin)
                last = seconds
            }
        }
    }

    @Test("an ejection names the last failure")
    func ejection() async throws {
        let (bad, good) = (try Backend { _ = try $0.request() }, try Backend.responding())
        let pool = "passive_health: {consecutive_failures: 2, base_ejection: 1h, max_ejection: 1h}"
        try await serve(bad, good, pool: pool, rest: Self.admin) { node async throws in
            for _ in 0..<4 { #expect(try node.get().status == 200) }
            #expect(try await self.reason(node) == "2 consecutive failures, last: connection terminated")
        }
    }
}
