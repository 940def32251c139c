import ApusConfiguration
import Base
import ConfigurationReader
import TestTraits
import Testing

@testable import Discovery

@Suite("Pool composition", .sockets, DedicatedThreadsTrait.cpuBound)
struct PoolBackendListBuilderTests {
    /// The lookup results for a test.
    private struct Known {
        var hosts: [String: [String]] = [:]
        var services: [String: [SRVRecord]] = [:]
        var files: [String: [BackendListEntry]] = [:]
        var families: [String: AddressFamily] = [:]

        var lists: DiscoveryCache {
            var lists = DiscoveryCache(Configuration.ResolverSettings())
            let now = ContinuousClock.now
            lists.hostAddresses.setRequiredSources(Set(hosts.keys), for: "", at: now)
            lists.srvRecords.setRequiredSources(Set(services.keys), for: "", at: now)
            lists.backendListsFromFiles.setRequiredSources(Set(files.keys), for: "", at: now)
            for (name, texts) in hosts {
                let found = DiscoveryResult.found(texts.compactMap { ScopedIPAddress($0) }, lifetime: .zero)
                _ = lists.hostAddresses.recordLookupResult(found, for: name, at: now, jitter: 0)
            }
            for (name, records) in services {
                _ = lists.srvRecords.recordLookupResult(.found(records, lifetime: .zero), for: name, at: now, jitter: 0)
            }
            for (name, backends) in files {
                _ = lists.backendListsFromFiles.recordLookupResult(
                    .found(backends, lifetime: .zero),
                    for: name,
                    at: now,
                    jitter: 0
                )
            }
            for (name, family) in families {
                let endpoint = Endpoint.host(name, port: 80)
                lists.reachableAddressFamilies.setRequiredSources([endpoint], for: "", at: now)
                _ = lists.reachableAddressFamilies.recordLookupResult(
                    .found([family], lifetime: .zero),
                    for: endpoint,
                    at: now,
                    jitter: 0
                )
            }
            return lists
        }
    }

    @Test func only_the_backends_of_a_source_are_marked() throws {
        let record = SRVRecord(target: "a", port: 81, priority: 1, weight: 1, addresses: [])
        let known = Known(hosts: ["a": ["10.0.0.1", "10.0.0.2"]], services: ["_http._tcp.app": [record]])
        let composed = try composed("['10.0.0.9:80', {srv: _http._tcp.app}]", known)
        #expect(composed.backends.map(\.isFromSource) == [false, true, true])
    }

    /// `NAME=ENTRY ADDRESS...` of each backend that a pool with this `backends` has.
    private func backends(
        _ backends: String,
        _ known: Known = Known(),
        additions: [PoolMembershipOverride] = [],
        keys: String = ""
    ) throws -> [String] {
        try composed(backends, known, additions: additions, keys: keys).backends.map { backend in
            let entry = backend.parentEntryName.map { "=\($0)" } ?? ""
            return (["\(backend.name)\(entry)"] + backend.resolvedAddresses.map(\.text)).joined(separator: " ")
        }
    }

    private func composed(
        _ backends: String,
        _ known: Known = Known(),
        additions: [PoolMembershipOverride] = [],
        keys: String = ""
    ) throws -> PoolBackendListBuilder {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:1", pool: main}}
            pools: {main: {backends: \(backends)\(keys)}}
            """
        let configuration = try Configuration.load(yaml: yaml, file: "") { _ in nil }
        return PoolBackendListBuilder(
            try #require(configuration.pools.first),
            additions: additions,
            lists: known.lists,
            rejectsUnixSockets: !keys.isEmpty
        )
    }

    @Test("a name with at most one address in each family is one backend under its own name")
    func single() throws {
        let known = Known(hosts: ["one": ["10.0.0.1"], "both": ["::1", "127.0.0.1"]])
        #expect(
            try backends(#"["one:80", {address: "Both:80", name: b}, "10.0.0.9:80", "unix:/x"]"#, known)
                == ["one:80 10.0.0.1:80", "b [::1]:80 127.0.0.1:80", "10.0.0.9:80", "unix:/x"]
        )
    }

    @Test("a name with several addresses becomes one backend per address")
    func several() throws {
        let known = Known(hosts: ["app": ["10.0.0.1", "10.0.0.2"], "six": ["fd00::1", "fd00::2"]])
        #expect(
            try backends(#"["app:80", {address: "six:80", name: s}]"#, known) == [
                "10.0.0.1:80=app:80 10.0.0.1:80", "10.0.0.2:80=app:80 10.0.0.2:80", "[fd00::1]:80=s [fd00::1]:80",
                "[fd00::2]:80=s [fd00::2]:80",
            ]
        )
        let composed = try composed(#"[{address: "app:80", weight: 7, max_connections: 3, backup: 2}]"#, known)
        #expect(composed.backends.map(\.weight) == [7, 7])
        #expect(composed.backends.map(\.maxConnections) == [3, 3])
        #expect(composed.backends.map(\.backupLevel) == [2, 2])
        #expect(composed.backends.map(\.address) == [.host("app", port: 80), .host("app", port: 80)])
    }

    @Test("addresses: one keeps a single backend")
    func one() throws {
        let known = Known(hosts: ["app": ["10.0.0.1", "10.0.0.2"]])
        #expect(
            try backends(#"[{address: "app:80", addresses: one}]"#, known) == ["app:80 10.0.0.1:80 10.0.0.2:80"]
        )
    }

    @Test("uses IPv4 unless only IPv6 is reachable")
    func families() throws {
        var known = Known(hosts: ["app": ["fd00::1", "fd00::2", "10.0.0.1"]])
        #expect(try backends(#"["app:80"]"#, known) == ["10.0.0.1:80=app:80 10.0.0.1:80"])
        #expect(try composed(#"["app:80"]"#, known).endpointsNeedingIPFamilyProbe == [.host("app", port: 80)])
        known.families = ["app": .ipv6]
        #expect(
            try backends(#"["app:80"]"#, known) == [
                "[fd00::1]:80=app:80 [fd00::1]:80", "[fd00::2]:80=app:80 [fd00::2]:80",
            ]
        )
    }

    @Test("a duplicate address belongs to the first entry")
    func unique() throws {
        let known = Known(hosts: ["app": ["10.0.0.1", "10.0.0.2"], "other": ["10.0.0.2"], "third": ["10.0.0.3"]])
        #expect(
            try backends(#"["app:80", "other:80", "third:80", "10.0.0.1:80", "10.0.0.1:81"]"#, known) == [
                "10.0.0.1:80=app:80 10.0.0.1:80", "10.0.0.2:80=app:80 10.0.0.2:80", "third:80 10.0.0.3:80",
                "10.0.0.1:81",
            ]
        )
    }

    @Test("an unresolved name is kept, unless it is from a list and not yet looked up")
    func unknown() throws {
        let known = Known(files: ["/x": [BackendListEntry(name: "new:80", address: .host("new", port: 80))]])
        let composed = try composed(#"["app:80", {file: /x}]"#, known)
        #expect(composed.backends.map(\.name) == ["app:80"])
        #expect(composed.hostnamesToResolve == ["app", "new"])
    }

    @Test("SRV records provide ports, weights and backup tiers")
    func services() throws {
        let known = Known(
            hosts: ["b": ["10.0.0.2"], "c": ["10.0.0.3", "10.0.0.4"]],
            services: [
                "_http._tcp.app": [
                    SRVRecord(target: "c", port: 83, priority: 20, weight: 5),
                    SRVRecord(target: "b", port: 82, priority: 10, weight: 20),
                    SRVRecord(
                        target: "a",
                        port: 81,
                        priority: 10,
                        weight: 10,
                        addresses: ["10.0.0.1"].compactMap { ScopedIPAddress($0) }
                    ),
                ]
            ]
        )
        let composed = try composed("{srv: _http._tcp.app, weight: 3, backup: 1, zone: z}", known)
        #expect(composed.backends.map(\.name) == ["a:81", "b:82", "10.0.0.3:83", "10.0.0.4:83"])
        #expect(composed.backends.map(\.weight) == [3, 6, 3, 3])
        #expect(composed.backends.map(\.backupLevel) == [1, 1, 2, 2])
        #expect(composed.backends.allSatisfy { $0.zone == "z" && $0.parentEntryName == "_http._tcp.app" })
        #expect(composed.hostnamesToResolve == ["b", "c"], "the answer had the address of a")
    }

    @Test(
        "scales SRV weights",
        arguments: [
            ([33, 33, 33], 1, [1, 1, 1]), ([0, 0], 4, [4, 4]), ([10, 15], 1, [2, 3]), ([10, 20], 5, [5, 10]),
            ([0, 50, 100], 1, [1, 128, 256]), ([1, 65_535], 1, [1, 256]), ([1, 3], 200, [85, 256]),
            ([5, 6], 0, [0, 0]),
        ]
    )
    func weights(shares: [Int], unit: Int, weights: [Int]) {
        #expect(UnresolvedBackend.scaledSRVWeights(shares, baseWeight: unit) == weights)
    }

    @Test("operators add and remove entries and single addresses")
    func additions() throws {
        let known = Known(hosts: ["app": ["10.0.0.1", "10.0.0.2"], "new": ["10.0.0.5"]])
        func added(_ address: Endpoint) -> PoolMembershipOverride { .init(address: address, change: .added(weight: 2)) }
        func removed(_ address: Endpoint) -> PoolMembershipOverride { .init(address: address, change: .removed) }
        let list = #"["app:80", "10.0.0.9:80"]"#
        #expect(
            try backends(list, known, additions: [added(.host("new", port: 80)), added(.ip("10.0.0.4", port: 80))]) == [
                "10.0.0.1:80=app:80 10.0.0.1:80", "10.0.0.2:80=app:80 10.0.0.2:80", "10.0.0.9:80", "10.0.0.4:80",
                "new:80 10.0.0.5:80",
            ]
        )
        let one = try backends(
            list,
            known,
            additions: [removed(.ip("10.0.0.2", port: 80)), removed(.ip("10.0.0.9", port: 80))]
        )
        #expect(one == ["10.0.0.1:80=app:80 10.0.0.1:80"])
        #expect(try backends(list, known, additions: [removed(.host("app", port: 80))]) == ["10.0.0.9:80"])
    }

    @Test("omits and reports invalid backends")
    func omitted() throws {
        let known = Known(
            files: [
                "/x": [
                    BackendListEntry(name: "unix:/x", address: .unix("/x")),
                    BackendListEntry(name: "a", address: .ip("10.0.0.1", port: 1)),
                    BackendListEntry(name: "a", address: .ip("10.0.0.2", port: 1)),
                ]
            ]
        )
        let composed = try composed("{file: /x}", known, keys: ", health_check: {port: 1}")
        #expect(composed.backends.map(\.name) == ["a"])
        #expect(
            composed.omittedBackendMessages == [
                "unix:/x: the pool cannot use Unix sockets", "a: duplicate backend name",
            ]
        )
    }

    @Test("enforces the maximum number of backends")
    func limit() throws {
        let many = (1...5_000).map { BackendListEntry(name: "a:\($0)", address: .ip("10.0.0.1", port: $0)) }
        let composed = try composed("[{file: /x}, b:1]", Known(hosts: ["b": ["10.0.0.2"]], files: ["/x": many]))
        #expect(composed.backends.count == 4_096)
        #expect(composed.backends.first?.name == "b:1")
        #expect(composed.omittedBackendMessages == ["remaining backends: a pool can have at most 4096"])
    }
}
