import Foundation
import Scene
import Testing

extension Scenarios {
    /// A sticky session stays on its draining backend until the deadline, then moves once without a failure.
    @Test(.scenario(.stickyDrain), .enabled(if: ScenarioName.stickyDrain.isChosen), .timeLimit(.minutes(2)))
    func stickyDrain() async throws {
        let scenario = Scenario.current
        let session = try await Self.session(at: "b1")
        // Each request is a connection of its own, which the L4 load balancer gives to the next host.
        for _ in 0..<9 {
            let answer = try await Self.ask(cookie: session)
            scenario.expect(answer.backend == "b1", "the session went to \(answer.backend) before the drain")
            scenario.expect(answer.cookie == nil, "a valid cookie was reissued")
        }

        let drained = Date()
        _ = try await ApusHost.second.apus("drain", "sticky/b1")
        scenario.record.mark("drain")
        try await eventually("all nodes drain b1", within: .seconds(5), every: .milliseconds(50)) {
            try await together(Instance.all) { try await $0.backend("b1", of: "sticky").state }
                .allSatisfy { $0 == "draining" }
        }
        for _ in 0..<6 {
            let isEarly = Date().timeIntervalSince(drained) < 4.5
            let (old, new) = (try await Self.ask(cookie: session), try await Self.ask(cookie: nil))
            scenario.expect(
                !isEarly || old.backend == "b1",
                "the session left b1 for \(old.backend) before the deadline"
            )
            scenario.expect(new.backend != "b1", "a new client went to b1, which is drained")
        }

        var moved = try await Self.ask(cookie: session)
        while moved.backend == "b1", Date().timeIntervalSince(drained) < 20 {
            try await Task.sleep(for: .milliseconds(100))
            moved = try await Self.ask(cookie: session)
        }
        let after = Date().timeIntervalSince(drained)
        scenario.figure("the session left b1 \(Scenario.text(.seconds(after))) after the drain, at a deadline of 6 s")
        scenario.expect(moved.backend != "b1", "the session is at b1 after its deadline")
        let second = moved.cookie ?? ""
        scenario.expect(!second.isEmpty, "no new cookie came with the new backend")
        for _ in 0..<6 {
            let answer = try await Self.ask(cookie: second)
            scenario.expect(answer.backend == moved.backend, "the session went on to \(answer.backend)")
        }
        let moves = try await together(Instance.all) {
            try await $0.counter("apus_sticky_requests_total", with: #"result="drained""#)
        }
        scenario.expect(moves.reduce(0, +) >= 1, "no node counted a moved session")

        _ = try await ApusHost.third.apus("undrain", "sticky/b1")
        try await eventually("the first cookie leads to b1 again", within: .seconds(5), every: .milliseconds(100)) {
            try await Self.ask(cookie: session).backend == "b1"
        }
    }

    /// A response of the pool `sticky`.
    private struct StickyAnswer {
        /// The backend that responded.
        var backend: String
        /// The cookie that it set, as a client sends it.
        var cookie: String?
    }

    private static func session(at backend: String) async throws -> String {
        for _ in 0..<60 {
            let answer = try await ask(cookie: nil)
            if answer.backend == backend, let cookie = answer.cookie { return cookie }
        }
        throw SceneError("60 new clients, and none was sent to \(backend)")
    }

    /// Sends a request through the L4 load balancer, over a connection of its own.
    private static func ask(cookie: String?) async throws -> StickyAnswer {
        let options = cookie.map { ["--header", "Cookie: \($0)"] } ?? []
        let text = try await Docker.run(
            in: "client",
            [
                "curl", "--silent", "--show-error", "--fail", "--max-time", "5", "--dump-header", "-", "--output",
                "/dev/null",
            ]
                + options + ["http://\(Front.address)/sticky"]
        )
        let lines = text.split(whereSeparator: \.isNewline).map(String.init)
        func value(_ name: String) -> String? {
            lines.first { $0.lowercased().hasPrefix(name + ":") }
                .map { $0.drop { $0 != ":" }.dropFirst().trimmingCharacters(in: .whitespaces) }
        }
        return StickyAnswer(
            backend: value("x-backend") ?? "none",
            cookie: value("set-cookie").map { String($0.prefix { $0 != ";" }) }
        )
    }
}
