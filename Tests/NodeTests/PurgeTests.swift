import ApusConfiguration
import Base
import TestTraits
import Testing

@testable import Harness

@Suite("Purges", .sockets)
struct PurgeTests {
    private let version = Monitor("old")

    /// Runs two nodes without a cluster key, which have cached the old version of `/a` and `/b`.
    private func withNodes(_ body: (Endpoint, [RunningNode]) async throws -> Void) async throws {
        let backend = try Backend { connection in
            let headers = "Cache-Control: max-age=3600\r\nCache-Groups: \"t\"\r\nCache-Group-Invalidation: \"t\""
            while try connection.request() != nil { try connection.send(RawResponse.ok(version.now, headers)) }
        }
        let pools = "pools: {main: {backends: [\"\(backend.address)\"]}}"
        try await withCluster(pools: pools, listener: "cache: true, purge_from: 127.0.0.0/8", stopping: [backend]) {
            cluster in
            let nodes = [try await cluster.start("a", hasSocket: true), try await cluster.start("b")]
            for node in nodes { try await node.untilAlive("a", "b") }
            _ = try read(nodes)
            for node in nodes { try await node.until("apus_cache_entries", is: 2) }
            version.update { $0 = "new" }
            try await body(cluster.adminSocket(of: "a"), nodes)
        }
    }

    private func read(_ nodes: [RunningNode]) throws -> [String] {
        try nodes.flatMap { node in
            try ["/a", "/b"].map { try node.exchange("GET \($0) HTTP/1.1\r\nHost: h\r\n\r\n").text }
        }
    }

    private func purge(_ body: String, at socket: Endpoint) throws -> Message {
        let head = "POST /v1/purge HTTP/1.1\r\nHost: admin\r\nContent-Type: application/json\r\n"
        return try Client(socket).exchange("\(head)Content-Length: \(body.utf8.count)\r\n\r\n\(body)")
    }

    @Test("an operator's purge and an application's reach both nodes")
    func reachesAllNodes() async throws {
        try await withNodes { socket, nodes throws in
            // On a busy machine, the member may not confirm in time.
            let isConfirmed = try (0..<20).contains { _ in
                try purge(#"{"urls": ["https://h/a"]}"#, at: socket).text.contains(#"{"not_reached":[]}"#)
            }
            #expect(isConfirmed)
            #expect(try read(nodes) == ["new", "old", "new", "old"])
            _ = try nodes[1].exchange("POST /edit HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n")
            try await nodes[0].until(#"apus_cache_purges_total{source="cluster"}"#, is: 1)
            #expect(try read(nodes) == ["new", "new", "new", "new"])
        }
    }

    @Test("an HTTP PURGE reaches both nodes")
    func httpPurge() async throws {
        try await withNodes { _, nodes throws in
            #expect(try nodes[1].exchange("PURGE http://h/b HTTP/1.1\r\nHost: h\r\n\r\n").status == 200)
            try await nodes[0].until(#"apus_cache_purges_total{source="cluster"}"#, is: 1)
            #expect(try read(nodes) == ["old", "new", "old", "new"])
        }
    }

    @Test("a purge that probably misses its target warns")
    func warnings() async throws {
        let doubtful = [
            #""tags": ["a,b"]"#, #""tags": ["a*"]"#, "\"urls\": [\"http://h/\u{A0}\"]", #""all": true, "tags": ["a"]"#,
        ]
        try await withNodes { socket, _ throws in
            for part in doubtful + [#""urls": ["http://h/é"]"#, #""all": true"#] {
                #expect(
                    try purge("{\(part)}", at: socket).text.contains("warnings") == doubtful.contains(part),
                    "\(part)"
                )
            }
        }
    }

    @Test("a tag may keep the quotes of its header")
    func quotedTag() async throws {
        try await withNodes { socket, nodes throws in
            #expect(try purge(#"{"tags": ["\"other\""]}"#, at: socket).status == 200)
            #expect(try read([nodes[0]]) == ["old", "old"])
            #expect(try purge(#"{"tags": ["\"t\""]}"#, at: socket).status == 200)
            #expect(try read([nodes[0]]) == ["new", "new"])
        }
    }

    @Test("an invalid request purges nothing")
    func rejectsWhole() async throws {
        let urls = [
            "/a", "h/a", "ftp://h/", "http://", "http://u@h/", "http://h:99999/", "http://h/a b", "http://h/*",
            "http://é/",
        ]
        let tooMany = "\(Array(repeating: "t", count: 1_000))"
        let parts =
            urls.map { #""prefixes": ["\#($0)"]"# } + [#""all": 1"#, #""tag": []"#]
            + [#""t""#, "[1]", #"[""]"#, #"["é"]"#, tooMany].map { #""tags": \#($0)"# }
        try await withNodes { socket, nodes throws in
            for body in parts.map({ #"{"urls": ["http://h/a"], \#($0)}"# }) + ["{}"] {
                #expect(try purge(body, at: socket).status == 400, "\(body.prefix(80))")
            }
            #expect(try read(nodes) == ["old", "old", "old", "old"])
        }
    }
}
