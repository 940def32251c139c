import FoundationEssentials
import TestSupport
import TestTraits
import Testing

@testable import Harness

/// Starts the current build with a released node's state files and its clients' cookies.
@Suite("Upgrading from a released node's state", .sockets)
struct ReleasedStateTests {
    private struct Pools: Decodable {
        struct Pool: Decodable {
            var name: String
            var backends: [Backend]
        }
        struct Backend: Decodable {
            var name: String
            var weight: Int
            var state: String
        }
        var pools: [Pool]
    }

    /// Runs the node with two backends that respond with their names.
    private func succeed(_ release: Release, _ body: (RunningNode) async throws -> Void) async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        for file in ["overrides-Lone_node.1.txt", "sticky.key", "cluster.key"] {
            _ = try directory.write(file, release.text(of: "kept/\(file)"))
        }
        let backends = try ["one", "two"].map { (name: $0, backend: try Backend.responding(RawResponse.ok($0))) }
        let list = backends.map { "{name: \($0.name), address: \"\($0.backend.address)\"}" }
        let yaml = try release.text(of: "kept/apus.yaml")
            .replacing("$backends", with: "[\(list.joined(separator: ", "))]")
            .replacing("$long", with: String(repeating: "n", count: 128))
            .replacing("$folder", with: directory.path)
        try await serve(yaml: yaml, stopping: backends.map(\.backend), body)
    }

    @Test("sticky clients keep their backends and get cookies in the same format", arguments: Release.allCases)
    func cookies(release: Release) async throws {
        try await succeed(release) { node in
            for line in try release.lines(of: "kept/cookies.txt") {
                let words = line.split(separator: " ", maxSplits: 3).map(String.init)
                let (pool, backend, cookie) = (words[0], words[1], words[3])
                // The recorded one-year cookie will eventually expire.
                if pool != "cart" {
                    let response = try node.client().get("/\(pool)", "Cookie: \(cookie.prefix { $0 != ";" })")
                    #expect(response.text == backend && response["set-cookie"] == nil, "\(line)")
                }
                guard pool != "app" else { continue }
                let new = try #require(try node.get("/\(pool)")["set-cookie"])
                #expect(Self.form(new) == Self.form(cookie))
            }
        }
    }

    @Test("persisted overrides still apply", arguments: Release.allCases)
    func overrides(release: Release) async throws {
        try await succeed(release) { node in
            let text = try await node.admin("/v1/pools").text
            let pools = try JSONDecoder().decode(Pools.self, from: Data(text.utf8)).pools
            let decided = pools.flatMap { pool in
                pool.backends.filter { $0.weight != 1 || $0.state != "up" }.map { "\(pool.name)/\($0.name)" }
            }
            // Expiring overrides are not checked.
            #expect(
                decided.filter { !$0.contains("unix:") && !$0.contains("nn") } == [
                    "cart/two", "Odd_pool.2-x/a/b%20c[1]:x",
                ]
            )
            #expect(try await node.metric("apus_backend_weight{pool=\"cart\",backend=\"two\"}") == 7)
        }
    }

    /// A cookie without its value.
    private static func form(_ cookie: String) -> String {
        String(cookie.prefix { $0 != "=" } + cookie.drop { $0 != ";" })
    }
}
