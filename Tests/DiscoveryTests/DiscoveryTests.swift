import Base
import Logging
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Discovery

/// Pools whose backends come, go and move.
@Suite("Backend discovery", .sockets)
struct DiscoveryTests {
    /// A running discovery with its mock DNS and the backend lists that it reports.
    private struct Running {
        let discovery: Discovery
        let reported: AsyncStream<[String]>

        /// Runs discovery for a pool while `body` runs, passing it the initial backends.
        static func with(
            _ names: MockNameLookup = MockNameLookup(),
            backends: String,
            _ body: (Running, [String]) async throws -> Void
        ) async throws {
            let discovery = Discovery(
                nameResolver: names,
                logger: DiscoveryTests.silent,
                initialLookupTimeout: .seconds(60)
            )
            let first = await discovery.apply(try DiscoveryTests.configuration(backends))
            let (reported, teller) = AsyncStream.makeStream(of: [String].self)
            let run = Task {
                await discovery.run {
                    for pool in discovery.takeChangedPools() { teller.yield(pool.backends.map(\.name)) }
                }
            }
            defer { run.cancel() }
            try await body(Running(discovery: discovery, reported: reported), first.pools[0].backends.map(\.name))
        }

        /// Waits until the pool has these backends.
        func until(_ backends: [String]) async {
            for await list in reported where list == backends { return }
        }

        /// Waits until the only list is in a state.
        func until(_ state: DiscoverySourceStatus.State) async throws -> DiscoverySourceStatus {
            while true {
                if let source = discovery.sourceStatuses.first, source.state == state { return source }
                try await Task.sleep(for: .milliseconds(5))
            }
        }
    }

    private static var silent: Logger {
        var logger = Logger(label: "test")
        logger.logLevel = .critical
        return logger
    }

    private static func configuration(_ backends: String) throws -> Configuration {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:1", pool: main}}
            pools: {main: {backends: \(backends)}}
            """
        return try Configuration.load(yaml: yaml, file: "") { _ in nil }
    }

    @Test("resolves backends at startup", .timeLimit(.minutes(3)))
    func start() async throws {
        let names = MockNameLookup(["app": ["10.0.0.1", "10.0.0.2"], "one": ["10.0.0.3"]])
        names.serve("_x._tcp.app", [SRVRecord(target: "one", port: 81)])
        try await Running.with(names, backends: #"["app:80", {srv: _x._tcp.app}]"#) { _, first in
            #expect(first == ["10.0.0.1:80", "10.0.0.2:80", "one:81"])
        }
    }

    @Test("startup does not wait forever for DNS", .timeLimit(.minutes(3)))
    func silence() async throws {
        let names = MockNameLookup()
        names.isSilent = true
        defer { names.isSilent = false }
        let discovery = Discovery(nameResolver: names, logger: Self.silent, initialLookupTimeout: .milliseconds(50))
        let configuration = try Self.configuration(#"["app:80", "10.0.0.1:80"]"#)
        #expect(
            discovery.applyWithoutLookups(configuration).pools[0].backends.map(\.name) == ["app:80", "10.0.0.1:80"]
        )
        let found = await discovery.apply(configuration)
        #expect(found.pools[0].backends.map(\.name) == ["app:80", "10.0.0.1:80"])
        #expect(discovery.sourceStatuses.map(\.state) == [.unknown])
    }

    @Test("a list that was never loaded differs from an empty one", .timeLimit(.minutes(3)))
    func unloadedList() async throws {
        let directory = try DiscoveryTestDirectory()
        defer { directory.remove() }
        let discovery = Discovery(
            nameResolver: MockNameLookup(),
            logger: Self.silent,
            initialLookupTimeout: .seconds(60)
        )
        let configuration = try Self.configuration("[{file: \(directory.path)/list}], health_check: {path: /}")
        #expect(await discovery.apply(configuration).pools[0].awaitsBackendList)
        let (changes, continuation) = AsyncStream.makeStream(of: Pool.self)
        let run = Task { await discovery.run { for pool in discovery.takeChangedPools() { continuation.yield(pool) } } }
        defer { run.cancel() }
        try directory.write("list", "[]\n")
        #expect(await changes.first { !$0.awaitsBackendList }?.backends == [])
    }

    @Test("detects an address change soon after a connection failure", .timeLimit(.minutes(3)))
    func moved() async throws {
        let names = MockNameLookup(["app": ["10.0.0.1", "10.0.0.2"]])
        names.lifetime = .seconds(3_600)
        try await Running.with(names, backends: #"["app:80"]"#) { running, first in
            #expect(first == ["10.0.0.1:80", "10.0.0.2:80"])
            names.set("app", ["10.0.0.2", "10.0.0.3"])
            running.discovery.recordConnectFailure(pool: "main", backend: "10.0.0.1:80")
            await running.until(["10.0.0.2:80", "10.0.0.3:80"])
        }
    }

    @Test("a list counts as unread until this node or another has read it", .timeLimit(.minutes(3)))
    func unread() async throws {
        let names = MockNameLookup()
        names.isSilent = true
        defer { names.isSilent = false }
        let discovery = Discovery(nameResolver: names, logger: Self.silent, initialLookupTimeout: .seconds(30))
        #expect(discovery.neverLoadedSourceNames == nil)
        let configuration = try Self.configuration(#"["app:80"]"#)
        _ = discovery.applyWithoutLookups(configuration)
        #expect(discovery.neverLoadedSourceNames == ["app"])
        let reported = DiscoveryEntriesWithAge(
            values: [ScopedIPAddress("10.0.0.1")].compactMap(\.self),
            age: .seconds(1)
        )
        discovery.setPeerFallbackLookups(
            PeerAssistedDiscoveryLookups(
                addresses: { _ in reported },
                srvRecords: { _ in nil },
                backends: { _, _ in nil }
            )
        )
        // The name server has not answered yet.
        #expect(
            await discovery.apply(configuration).pools[0].backends.first?.resolvedAddresses == [
                .ip("10.0.0.1", port: 80)
            ]
        )
        #expect(discovery.neverLoadedSourceNames == [])
    }

    @Test("a backend counts as unlisted only after a successful lookup", .timeLimit(.minutes(3)))
    func leftOut() async throws {
        let names = MockNameLookup(["app": ["10.0.0.1", "10.0.0.2"]])
        let queried: Set = ["10.0.0.1:80", "10.0.0.3:80", "10.0.0.9:80", "app:80"]
        try await Running.with(names, backends: #"["app:80", "10.0.0.9:80"]"#) { running, _ in
            #expect(running.discovery.backendsMissingFromDiscovery(queried, of: "main") == ["10.0.0.3:80"])
            #expect(running.discovery.origin(ofBackend: "10.0.0.1:80", inPool: "main") == .list)
            #expect(running.discovery.origin(ofBackend: "10.0.0.9:80", inPool: "main") == .alongsideLists)
            #expect(running.discovery.origin(ofBackend: "app:80", inPool: "main") == .alongsideLists)
        }
        try await Running.with(names, backends: #"["10.0.0.9:80"]"#) { running, _ in
            #expect(running.discovery.backendsMissingFromDiscovery(queried, of: "main") == [])
            #expect(running.discovery.origin(ofBackend: "10.0.0.9:80", inPool: "main") == .configuration)
        }
    }

    @Test("a pool keeps its backends until their replacements are resolved", .timeLimit(.minutes(3)))
    func replacedHosts() async throws {
        let names = MockNameLookup(["a": ["10.0.0.1"], "b": ["10.0.0.2"]])
        names.serve("_x._tcp.app", [SRVRecord(target: "a", port: 80)])
        try await Running.with(names, backends: "{srv: _x._tcp.app}") { running, first in
            #expect(first == ["a:80"])
            names.serve("_x._tcp.app", [SRVRecord(target: "b", port: 80)])
            for await list in running.reported {
                #expect(list == ["b:80"])
                break
            }
        }
    }

    @Test("reports backends that operators add and remove", .timeLimit(.minutes(3)))
    func additions() async throws {
        try await Running.with(backends: #"["10.0.0.1:80"]"#) { running, _ in
            let address = Endpoint.ip("10.0.0.2", port: 80)
            running.discovery.apply(["main": [PoolMembershipOverride(address: address, change: .added(weight: 1))]])
            await running.until(["10.0.0.1:80", "10.0.0.2:80"])
            running.discovery.apply([:])
            await running.until(["10.0.0.1:80"])
        }
    }

    @Test("a rolled-back configuration gets its backends immediately", .timeLimit(.minutes(3)))
    func refusedReload() async throws {
        let names = MockNameLookup(["app": ["10.0.0.1", "10.0.0.2"]])
        try await Running.with(names, backends: #"["app:80"]"#) { running, first in
            _ = await running.discovery.apply(try Self.configuration(#"["10.0.0.9:80"]"#))
            names.isSilent = true
            defer { names.isSilent = false }
            let back = await running.discovery.apply(try Self.configuration(#"["app:80"]"#))
            #expect(back.pools[0].backends.map(\.name) == first)
        }
    }

    @Test(
        "a pool unchanged by a reload keeps its list and still gets updates",
        .timeLimit(.minutes(3))
    )
    func sameAfterReload() async throws {
        let discovery = Discovery(nameResolver: MockNameLookup(), logger: Self.silent)
        var configuration = try Self.configuration(#"["10.0.0.9:80"]"#)
        configuration.pools[0].backendSources = [.init(kind: .supplied("list"), backendDefaults: .externalListDefaults)]
        let first = await discovery.apply(configuration).pools[0].backends
        #expect(await discovery.apply(configuration).pools[0].backends == first && discovery.takeChangedPools().isEmpty)
        discovery.replaceKubernetesBackendLists([
            "list": [BackendListEntry(name: "new", address: .ip("10.0.0.1", port: 80))]
        ])
        #expect(discovery.takeChangedPools().map { $0.backends.map(\.name) } == [["10.0.0.9:80", "new"]])
    }

    /// Ways to replace a file's content.
    enum Change: CaseIterable {
        case inPlace, byMoving, byLink
    }

    @Test("rereads a file however it is replaced", .timeLimit(.minutes(3)), arguments: Change.allCases)
    func replaced(change: Change) async throws {
        let directory = try DiscoveryTestDirectory()
        defer { directory.remove() }
        // Like a mounted ConfigMap: a symlink through a symlinked directory.
        let path = "\(directory.path)/list"
        if change == .byLink {
            try directory.write("one/list", "[a:1]")
            try directory.link("data", to: "one")
            try directory.link("list", to: "data/list")
        } else {
            try directory.write("list", "- 10.0.0.1:1\n")
        }
        let names = MockNameLookup(["a": ["10.0.0.1"], "b": ["10.0.0.2"]])
        try await Running.with(names, backends: "{file: \(path)}") { running, first in
            #expect(first == [change == .byLink ? "a:1" : "10.0.0.1:1"])
            switch change {
            case .inPlace: try directory.write("list", "- b:1\n- 10.0.0.1:1\n")
            case .byMoving:
                try directory.write("new", "- b:1\n- 10.0.0.1:1\n")
                try directory.move("new", to: "list")
            case .byLink:
                try directory.write("two/list", #"[{"targets": ["b:1", "10.0.0.1:1"], "labels": {}}]"#)
                try directory.link("new", to: "two")
                try directory.move("new", to: "data")
            }
            await running.until(["b:1", "10.0.0.1:1"])
        }
    }

    @Test(
        "an invalid file is reported and the last list stays in use",
        .timeLimit(.minutes(3)),
        arguments: [
            ("[a:1", "not valid YAML"), ("", "is empty"), (nil, "cannot be read: No such file or directory"),
        ] as [(String?, String)]
    )
    func broken(text: String?, reason: String) async throws {
        let directory = try DiscoveryTestDirectory()
        defer { directory.remove() }
        try directory.write("list", "[10.0.0.1:1]")
        try await Running.with(backends: "{file: \(directory.path)/list}") { running, first in
            #expect(first == ["10.0.0.1:1"])
            if let text { try directory.write("list", text) } else { try directory.delete("list") }
            let held = try await running.until(.held)
            #expect(held.error?.contains(reason) == true, "got \(held)")
            #expect(held.entryCount == 1)
            try directory.write("list", "[10.0.0.2:1]")
            await running.until(["10.0.0.2:1"])
            #expect(running.discovery.sourceStatuses.first?.error == nil)
        }
    }

    @Test("a file that lists no backends is current once it is in use", .timeLimit(.minutes(3)))
    func emptyFile() async throws {
        let directory = try DiscoveryTestDirectory()
        defer { directory.remove() }
        try directory.write("list", "[]")
        try await Running.with(backends: "{file: \(directory.path)/list}") { running, _ in
            #expect(running.discovery.sourceStatuses.map(\.state) == [.current])
            #expect(running.discovery.sourceStatuses.first?.error == nil)
            try directory.write("list", "[10.0.0.1:1]")
            await running.until(["10.0.0.1:1"])
            try directory.write("list", "[]")
            let held = try await running.until(.held)
            #expect(held.entryCount == 1)
        }
    }

    @Test("picks up a file that is created later", .timeLimit(.minutes(3)))
    func later() async throws {
        let directory = try DiscoveryTestDirectory()
        defer { directory.remove() }
        try await Running.with(backends: "{file: \(directory.path)/list}") { running, first in
            #expect(first == [])
            #expect(running.discovery.sourceStatuses.map(\.state) == [.missing])
            try directory.write("list", "[10.0.0.1:1]")
            await running.until(["10.0.0.1:1"])
        }
    }

    @Test("rejects non-regular files without blocking", .timeLimit(.minutes(3)))
    func strange() async throws {
        let directory = try DiscoveryTestDirectory()
        defer { directory.remove() }
        try directory.makePipe("pipe")
        for (name, reason) in [("pipe", "is a pipe or a device"), ("", "is a directory"), ("../../dev/zero", "device")]
        {
            let file = BackendListFile(path: "\(directory.path)/\(name)")
            guard case .failed(let found) = file.result else {
                Issue.record("\(file.result)")
                continue
            }
            #expect(found.contains(reason))
            #expect(!file.isMissing)
        }
        try directory.write("huge", String(repeating: "#", count: 1 << 21))
        let huge = BackendListFile(path: "\(directory.path)/huge").result
        #expect("\(huge)".contains("at most 1 MiB"))
    }
}
