import ApusConfiguration
import TestTraits
import Testing

@testable import Harness

@Suite("Sticky cookies in a cluster", .sockets)
struct StickyClusterTests {
    private static let key = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n"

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
