import ApusConfiguration
import ConfigurationReader
import TestTraits
import Testing

@testable import Containers
@testable import Discovery

/// Tests watching a container engine.
@Suite(.sockets, .timeLimit(.minutes(3))) struct ContainerEngineWatcherTests {
    private typealias State = DynamicConfigSourceState

    /// A container with a route for a host of its name.
    private static func element(_ name: String, status: String = "Up 3 minutes") -> String {
        """
        {"Id":"\(name)","Names":["/\(name)"],"Created":1,"Ports":[{"PrivatePort":80,"Type":"tcp"}],"State":"running",
        "Status":"\(status)","Labels":{"apus.route.match.host":"\(name).test"},
        "NetworkSettings":{"Networks":{"bridge":{"IPAddress":"172.17.0.2"}}}}
        """
    }

    private static func states(of engine: TestEngine) -> AsyncStream<State> {
        let reader = ContainerLabelParser(listeners: ["web"], checkRegex: { _ in nil })
        let watch = ContainerEngineWatcher(
            using: { path, _, onChunk in await engine.handle(path, onChunk) },
            labelReader: reader,
            debounceInterval: .milliseconds(1),
            retryDelay: .milliseconds(1)
        ) {
            // 172.17.0.0/16.
            DirectlyConnectedNetworks("Iface\neth0 000011AC 00000000 0001 0 0 0 0000FFFF")
        }
        return watch.configurationUpdates
    }

    @Test func debouncesEventBursts() async throws {
        let engine = TestEngine()
        engine.set(Self.element("one"))
        var states = Self.states(of: engine).makeAsyncIterator()
        #expect(await states.next()?.fragments.map(\.origin) == ["container one"])
        while !engine.hasSubscribers { await Task.yield() }
        engine.set(Self.element("one"), Self.element("two"))
        for _ in 0..<100 { engine.emit("connect", "start") }
        #expect(await states.next()?.fragments.map(\.origin).sorted() == ["container one", "container two"])
        engine.set(Self.element("two"))
        engine.emit("die")
        // A list request from during the burst may still be in flight.
        var last = try #require(await states.next())
        while last.fragments.count > 1 { last = try #require(await states.next()) }
        #expect(last.fragments.map(\.origin) == ["container two"] && last.diagnostics == [] && last.watchError == nil)
        let lists = engine.requests.filter { $0 == "/v1.44/containers/json" }
        #expect((3...20).contains(lists.count))
    }

    @Test func detectsHealthChanges() async throws {
        let engine = TestEngine()
        engine.set(Self.element("one", status: "Up 1 second (health: starting)"))
        var states = Self.states(of: engine).makeAsyncIterator()
        let first = try #require(await states.next())
        while !engine.hasSubscribers { await Task.yield() }
        engine.set(Self.element("one", status: "Up 9 seconds (healthy)"))
        engine.emit("health_status: healthy")
        let second = try #require(await states.next())
        // Without a backend there is no pool.
        #expect("\(first.fragments)".contains("172.17.0.2:80") == false)
        #expect("\(second.fragments)".contains("172.17.0.2:80") && second.diagnostics == [])
    }

    @Test(arguments: [("1.44", "/v1.44"), ("1.24", "/v1.24"), (nil, ""), ("1.44/../x y", "")])
    func negotiatesAPIVersion(version: String?, beginning: String) async {
        let engine = TestEngine(version: version)
        var states = Self.states(of: engine).makeAsyncIterator()
        _ = await states.next()
        #expect(engine.requests.contains("\(beginning)/containers/json"))
    }

    @Test func keepsLastStateDuringOutage() async {
        let engine = TestEngine(status: nil)
        var states = Self.states(of: engine).makeAsyncIterator()
        #expect(await states.next() == State(watchError: "did not respond: connection refused"))
        engine.set(Self.element("one"))
        engine.respond(with: 200)
        let known = await states.next()
        #expect(known?.fragments.count == 1 && known?.watchError == nil)
        while !engine.hasSubscribers { await Task.yield() }
        engine.respond(with: 403)
        engine.hangUp()
        var away = known
        away?.watchError = "responded to GET /_ping with status 403; allow this request in the socket proxy"
        #expect(await states.next() == away)
    }

    @Test func pollsWithoutEvents() async {
        let engine = TestEngine(eventStatus: 403)
        engine.set(Self.element("one"))
        var states = Self.states(of: engine).makeAsyncIterator()
        var last = await states.next()
        while let state = last, state.watchError == nil { last = await states.next() }
        #expect(last?.watchError == "responded to GET /v1.44/events with status 403, so changes are detected late")
        engine.set(Self.element("two"))
        #expect(await states.next()?.fragments.map(\.origin) == ["container two"])
    }
}
