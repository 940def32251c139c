import TestTraits
import Testing

@testable import Harness

@Suite("Maps", .sockets)
struct MapTests {
    @Test("a host map selects pools and follows changes to its file")
    func pools() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let path = try directory.write("hosts", "shop.example shop\n*.blog.example blog\n")
        let backends = [try Backend.responding(), try Backend.responding()]
        try await serve(
            yaml: """
                maps:
                  pool_of_host: {key: "${host}", hosts: \(path)}
                  bot: {key: "${header:user-agent}", regex: {(?i)bot: 1}}
                listeners:
                  web:
                    address: "127.0.0.1:0"
                    routes:
                      - {match: {maps: {bot: "1"}}, respond: {status: 403}}
                      - {pool: "${map:pool_of_host}", request_headers: {set: {x-pool: "${map:pool_of_host}"}}}
                      - respond: {status: 404, body: "no site ${host}"}
                pools:
                  shop: {backends: ["\(backends[0].address)"]}
                  blog: {backends: ["\(backends[1].address)"]}
                """,
            stopping: backends
        ) { node in
            func sendRequest(_ host: String, _ field: String = "X: y") throws -> Int {
                try node.exchange("GET /\(host) HTTP/1.1\r\nHost: \(host)\r\n\(field)\r\n\r\n").status
            }
            #expect(try sendRequest("shop.example") == 200)
            #expect(try sendRequest("a.blog.example") == 200)
            #expect(try sendRequest("other.example") == 404)
            #expect(try sendRequest("shop.example", "User-Agent: GoogleBot/1") == 403)
            // An invalid file changes nothing.
            _ = try directory.write("hosts", "other.example\n")
            #expect(try sendRequest("shop.example") == 200)
            _ = try directory.write("hosts", "other.example shop\n")
            let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            while try sendRequest("other.example") == 404, .now < deadline {
                try await Task.sleep(for: .milliseconds(20))
            }
            #expect(try sendRequest("other.example") == 200)
            #expect(try sendRequest("shop.example") == 404)
        }
        #expect(backends[1].requests.map(\.target) == ["/a.blog.example"])
        #expect(Set(backends[0].requests.map(\.target)) == ["/shop.example", "/other.example"])
        #expect(backends[0].requests.allSatisfy { $0.values("x-pool") == ["shop"] })
    }
}
