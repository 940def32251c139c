import Base
import Gossip
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends

/// The backends to which a drain applies after changes of the configuration.
///
/// A configuration is written as words `POOL/NAME=N`, where N is the last byte of the backend's address.
@Suite(.sockets) struct OverrideTableTests {
    private func backend(_ name: String, at byte: some StringProtocol) -> Pool.Backend {
        Pool.Backend(name: name, address: .ip("10.0.0.\(byte)", port: 80), weight: 1, maxConnections: nil)
    }

    private func entry(_ name: String, _ backends: [Pool.Backend]) throws -> OverrideTable.PoolEntry {
        var pool = try Sample.supervisor("backends: ['127.0.0.1:1']").sharedPool.configuration
        pool.name = name
        pool.origin = name == "docker" ? "a container" : nil
        return OverrideTable.PoolEntry(pool, backends: backends)
    }

    private func pools(_ configuration: String) throws -> [String: OverrideTable.PoolEntry] {
        let words = configuration.split(separator: " ").map { $0.split { "/=".contains($0) }.map(String.init) }
        return try Dictionary(grouping: words) { $0[0] }.mapValues { words in
            try entry(words[0][0], words.map { backend($0[1], at: $0[2]) })
        }
    }

    private func drain(_ backend: String, in pool: String = "web") -> BackendOverride {
        BackendOverride(
            subject: .init(pool: pool, backend: backend, property: .drain),
            value: 1,
            time: HybridTime(milliseconds: 1),
            originNodeName: "own"
        )
    }

    /// Applies each configuration in turn, and returns the names that are drained in the last.
    private func drained(by drain: BackendOverride, after steps: [[String: OverrideTable.PoolEntry]]) -> String {
        var (table, drain, names) = (OverrideTable(), drain, [String]())
        func current() -> [String] {
            table.pools.values.flatMap(table.overrides(in:)).map { "\($0.subject.pool)/\($0.subject.backend)" }.sorted()
        }
        for pools in steps {
            table.pools = pools
            _ = table.regroup([drain])
            names = current()
            drain = table.retargeted().first ?? drain
            _ = table.regroup([drain])
            #expect(table.retargeted().isEmpty)
            #expect(Set(current()) == Set(names))
        }
        return Set(names).sorted().joined(separator: " ")
    }

    private static let changes: [([String], String)] = [
        (["web/a=1 web/b=2", "web/c=1 web/b=2"], "web/c"),
        (["web/a=1 web/b=2", "web/b=1 web/a=2"], "web/b"),
        (["web/a=1 web/b=2", "web/a=3 web/b=2"], "web/a"),
        (["web/a=1 web/b=2", "web/c=3 web/b=2"], ""),
        (["web/a=1", "web/a=3", "web/c=3 web/d=1"], "web/c"),
        (["web/a=1", "web/c=1 web/a=2", "web/a=2"], ""),
        (["web/a=1 web/b=2", "shop/c=1 shop/b=2"], "shop/c"),
        (["web/a=1", "shop/a=1", "web/a=1"], "web/a"),
        (["web/a=1", "shop/a=1", "shop/a=1 api/a=1"], "shop/a"),
        (["web/a=1", "shop/a=2"], ""),
        (["web/a=1", "one/a=1 two/b=1", "one/a=1 two/b=1 api/a=1"], "one/a two/b"),
        (["web/a=1 api/a=1", "shop/a=1 api/a=1"], "shop/a"),
        (["web/a=1 api/a=1", "api/a=1"], ""),
        (["web/a=1", "web/a=1 api/a=1", "api/a=1"], ""),
        (["web/a=1 web/b=2", "web/b=2 api/a=1"], ""),
        (["web/a=1", "docker/a=1"], ""),
    ]

    @Test(arguments: changes) func a_drain_stays_with_its_server(steps: [String], expected: String) throws {
        #expect(drained(by: drain("a"), after: try steps.map(pools)) == expected)
    }

    @Test func a_container_does_not_inherit_the_drain_of_its_address() throws {
        let steps = try ["docker/a=1", "docker/b=1"].map(pools)
        #expect(drained(by: drain("a", in: "docker"), after: steps) == "docker/a")
    }

    @Test(arguments: [("shop/a=1", ""), ("web/a=1", "web/a")])
    func a_detached_drain_waits_for_its_pool(configuration: String, expected: String) throws {
        var drain = drain("a")
        drain.targets = [.init(pool: "web", backend: "a", address: "10.0.0.1:80", otherPools: nil)]
        #expect(drained(by: drain, after: [try pools(configuration)]) == expected)
    }

    @Test(arguments: [("app:80", "shop/main"), ("10.0.0.1:80", "")])
    func only_a_drain_of_the_hostname_passes_to_its_new_address(name: String, expected: String) throws {
        func host(_ name: String, at address: String) -> [Pool.Backend] {
            var backend = Pool.Backend(name: name, address: .host("app", port: 80), weight: 1, maxConnections: nil)
            backend.resolvedAddresses = [.ip(address, port: 80)]
            return [backend]
        }
        let before = try entry("web", host("app:80", at: "10.0.0.1"))
        let after = try entry("shop", host("main", at: "10.0.0.2"))
        #expect(drained(by: drain(name), after: [["web": before], ["shop": after]]) == expected)
    }
}
