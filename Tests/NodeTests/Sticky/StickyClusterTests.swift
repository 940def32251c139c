import ApusConfiguration
import TestTraits
import Testing

@testable import Harness

@Suite("Sticky sessions in a cluster", .sockets)
struct StickyClusterTests {
    private static let key = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n"

    @Test("a node copies the remembered keys when it joins, and shares its own")
    func rememberedKeys() async throws {
        let sticky = try StickyBackends(2)
        let pools = "pools: {main: {backends: [\(sticky.list())], sticky: {table: {key: path}}}}"
        let entries = "apus_sticky_entries{pool=\"main\"}"
        try await withCluster(pools: pools, stopping: sticky.backends) { cluster in
            let file = try cluster.write("cluster.key", Self.key)
            let one = try await cluster.start("one", keys: "key_file: \(file)")
            let home = try one.client().get("/first").text
            let two = try await cluster.start("two", keys: "key_file: \(file)")
            try await two.until(entries, is: 1)
            #expect(try two.client().get("/first").text == home)
            #expect(try await two.sessions("kept") == 1)
            _ = try two.client().get("/second")
            try await one.until(entries, is: 2)
        }
    }

    @Test("one node's cookie is valid on all others through the cluster key")
    func everyNode() async throws {
        let sticky = try StickyBackends(4)
        let pools = "pools: {main: {backends: [\(sticky.list())], passive_health: off, sticky: {cookie: {ttl: 1h}}}}"
        try await withCluster(pools: pools, stopping: sticky.backends) { cluster in
            let file = try cluster.write("cluster.key", Self.key)
            let one = try await cluster.start("one", keys: "key_file: \(file)")
            let two = try await cluster.start("two", keys: "key_file: \(file)")
            for _ in 0..<4 {
                let first = try one.get()
                for node in [two, one, two] {
                    let response = try node.client().get("/", "Cookie: \(first.cookie() ?? "")")
                    #expect(response.text == first.text && response.cookie() == nil)
                }
            }
            #expect(try await two.sessions("kept") == 8)
            #expect(try await two.sessions("new") == 0)
        }
    }
}
