import Glibc
import TestTraits
import Testing

@Suite("Instances on systemd's sockets", .sockets, .serialized, .timeLimit(.minutes(5)), DedicatedThreadsTrait.blocking)
struct SharedSocketTests {
    @Test("a stopping instance accepts until its connections end, unless another instance does")
    func stoppingInstance() throws {
        let host = try SocketActivatedHost()
        let first = try host.start(1)
        let early = try host.beginRequest()
        first.send(SIGTERM)
        try host.waitForStatus(503, on: host.health)
        let late = try host.beginRequest()
        try early.finish()
        try host.waitForStatus(201, on: host.web)

        let second = try host.start(2)
        try host.waitForStatus(202, on: host.web)
        second.send(SIGTERM)
        #expect(second.untilEnded() == 0)
        try host.waitForStatus(201, on: host.web)
        try late.finish()
        #expect(first.untilEnded() == 0)
    }

    @Test("the deadline does not cut short the last requests that a stopping instance accepts")
    func lateRequests() throws {
        let host = try SocketActivatedHost()
        let instance = try host.start(1, host.configuration(1).replacing("deadline: 1h", with: "deadline: 7s"))
        let early = try host.beginRequest()
        let start = ContinuousClock.now
        instance.send(SIGTERM)
        let late = try (0..<10).map { _ in
            usleep(500_000)
            return try host.web.request("/pending")
        }
        defer { withExtendedLifetime((early, late)) {} }
        #expect(instance.untilEnded() == 0)
        // The instance accepts for 5 s and then waits for 5 s. A slow machine can only take longer.
        #expect(start.duration(to: .now) >= .seconds(10))
    }

    @Test("a full instance rejects clients only if no other instance has capacity")
    func fullInstance() throws {
        let host = try SocketActivatedHost()
        let first = try host.start(1, host.configuration(1, maxConnections: 1))
        let pending = try host.beginRequest()
        let second = try host.start(2)
        defer { withExtendedLifetime((first, second)) {} }
        try host.waitForStatus(202, on: host.web)
        second.suspend()
        try host.waitForStatus(503, on: host.web)
        try pending.finish()
    }

    @Test("the host is ready while a responsive instance is, even without gossip")
    func readiness() throws {
        let host = try SocketActivatedHost()
        let instances = try [host.start(1), host.start(2)]
        defer { withExtendedLifetime(instances) {} }
        #expect(try host.run("node drain").output.contains("apus node drain --host"))
        try host.waitForStatus(200, on: host.health)
        try host.waitForStatus(202, on: host.web)
        instances[1].suspend()
        try host.waitForStatus(503, on: host.health)
    }

    @Test("a host's drain covers all instances, waits for their clients and survives a restart")
    func hostDrain() throws {
        let host = try SocketActivatedHost()
        var instances = [try host.start(2)]
        defer { withExtendedLifetime(instances) {} }
        let pending = try host.beginRequest()
        instances.append(try host.start(1))
        let early = try host.run("node drain --host --wait --timeout 3s")
        #expect(early.status == 1 && early.output.contains("not idle yet"))
        #expect(early.output.contains("still has clients or may receive new ones"))
        #expect(try host.run("node drain --host --wait --timeout 1s", on: 2).output.contains("client connections"))
        try host.waitForStatus(503, on: host.health)
        try pending.finish()
        #expect(try host.run("node drain --host --wait").status == 0)

        instances.removeAll()
        instances = try [host.start(1), host.start(2)]
        #expect(try host.run("node undrain").output.contains("still drained"))
        #expect(try host.health.request("/readyz").status() == 503)
        #expect(try host.run("node undrain --host", on: 2).status == 0)
        instances.removeLast()
        try host.waitForStatus(200, on: host.health)
    }

    @Test("a drained host is not idle during the notice period")
    func hostDrainNotice() throws {
        let host = try SocketActivatedHost()
        let instance = try host.start(1, host.configuration(1, notice: "1h"))
        defer { withExtendedLifetime(instance) {} }
        let result = try host.run("node drain --host --wait --timeout 3s")
        #expect(result.status == 1 && result.output.contains("drain.notice has not elapsed"))
    }

    @Test("the probes of a service fail only when no instance is ready")
    func serviceProbes() throws {
        let host = try SocketActivatedHost()
        let instances = try (1...2).map {
            let route = "routes: [{match: {path: /up}, respond: readiness}, "
            return try host.start($0, host.configuration($0).replacing("routes: [", with: route))
        }
        defer { withExtendedLifetime(instances) {} }
        for (instance, status) in [(1, 200), (2, 503)] {
            #expect(try host.run("node drain", on: instance).status == 0)
            for (socket, path) in [(host.health, "/readyz/web"), (host.web, "/up")] {
                try host.waitForStatus(status, on: socket, path: path)
            }
        }
    }

    @Test("the default notice follows slow probes, unless another instance stays ready", arguments: [false, true])
    func defaultNotice(hasSibling: Bool) throws {
        let host = try SocketActivatedHost()
        let instance = try host.start(1, host.configuration(1).replacing("notice: 0s, ", with: ""))
        for probe in 0..<3 {
            if probe > 0 { sleep(7) }
            #expect(try host.health.request("/readyz").status() == 200)
        }
        let sibling = hasSibling ? try host.start(2) : nil
        defer { withExtendedLifetime(sibling) {} }
        instance.send(SIGTERM)
        try instance.untilLine(with: hasSibling ? "notice=5.0 seconds" : "notice=15.0 seconds")
    }

    @Test("a host's undrain succeeds only when every instance has applied it")
    func hostUndrain() throws {
        let host = try SocketActivatedHost()
        let instances = try [host.start(1), host.start(2)]
        defer { withExtendedLifetime(instances) {} }
        #expect(try host.run("node drain --host", on: 2).status == 0)
        instances[1].suspend()
        let result = try host.run("node undrain --host")
        #expect(result.status == 1 && result.output.contains("is still drained"))
        instances[1].send(SIGCONT)
        #expect(try host.run("node undrain --host").status == 0)
        for _ in 0..<10 { #expect(try host.health.request("/readyz").status() == 200) }
    }

    @Test("probes may have a PROXY header, and a notice that is too short for them causes a warning")
    func probes() throws {
        let host = try SocketActivatedHost()
        let instance = try host.start(1)
        #expect(try host.health.request("/readyz", after: "PROXY TCP4 nonsense\r\n").status() == 400)
        for header in ["", "PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\n", "\r\n\r\n\0\r\nQUIT\n\u{20}\0\0\0"] {
            #expect(try host.health.request("/readyz", after: header).status() == 200)
        }
        instance.send(SIGTERM)
        try instance.untilLine(with: "drain.notice is too short")
    }

    @Test("listeners divide the sockets of one unit by address")
    func unitWithSeveralAddresses() throws {
        let host = try SocketActivatedHost()
        let sockets: [LoopbackSocket] = try [.listening(), .listening(), .listening()]
        let listeners = [1, 0].map {
            "  l\($0): {address: \"\(sockets[$0].address)\", routes: [{respond: {status: \(410 + $0)}}]}\n"
        }
        let instance = try host.start(1, host.configuration(1) + listeners.joined(), extraSockets: sockets)
        #expect(try host.run("reload").status == 0)
        for index in 0...1 { try host.waitForStatus(410 + index, on: sockets[index]) }
        #expect(instance.lines.contains { $0.contains("a socket that nothing uses") })
    }

    @Test("a start that fails responds to the clients of every socket")
    func manySockets() throws {
        let sockets = try (0..<70).map { _ in try LoopbackSocket.listening() }
        defer { withExtendedLifetime(sockets) {} }
        let client = try sockets[69].request("/")
        #expect(
            try RunningProgram(["run", "/nowhere/apus.yaml"], sockets: sockets.map(\.descriptor)).untilEnded() == 78
        )
        #expect(try client.status() == 503)
    }
}
