import TestTraits
import Testing

@testable import Harness

@Suite(.sockets) struct HeaderVariantTests {
    @Test(
        "remove_variants withholds spellings from the backend and the auth service",
        arguments: [("all", ["x.other"]), ("dotted", ["x_user-id", "x.other"])]
    )
    func removal(variants: String, forwarded: [String]) async throws {
        let (backend, service) = (try Backend.responding(), try Backend.responding())
        let changes = "{set: {x-user-id: '${client_ip}'}, remove: [x-role], remove_variants: \(variants)}"
        let route = "{forward_auth: {pool: auth}, request_headers: \(changes), pool: main}"
        let names = ["X.User.ID", "x_user.id", "x_user-id", "x.role", "x.original.url", "x.other"]
        try await serve(routes: [route], pools: ["main": backend, "auth": service]) {
            (node: RunningNode) async throws in
            let headers = names.map { "\($0): forged" }.joined(separator: "\r\n")
            #expect(try node.exchange(Request.get("/", headers)).status == 200)
        }
        let received = (backend.requests + service.requests).map { request in
            names.filter { request[$0.lowercased()] != nil }
        }
        #expect(received == [forwarded, forwarded])
    }
}
