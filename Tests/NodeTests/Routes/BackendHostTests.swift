import TestTraits
import Testing

@testable import Harness

@Suite("Each backend's own Host", .sockets)
struct BackendHostTests {
    @Test("attempts and mirrored copies name their backend, and redirects do not reveal it")
    func retryAndMirror() async throws {
        let (failing, mirror) = (try Backend.responding(RawResponse.status("500 Error")), try Backend.responding())
        let redirecting = try Backend { connection in
            while let request = try connection.request() {
                try connection.send(
                    RawResponse.status("302 Found", "", "Location: http://\(request.values("host")[0])/next\r\n")
                )
            }
        }
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                routes: [{pool: main, mirror: {pool: copy}, rewrite: {host: "${backend_host}"}}]
            pools:
              main: {retries: {on: [500]}, backends: ["\(failing.address)", {address: "\(redirecting.address)", backup: true}]}
              copy: {backends: ["\(mirror.address)"]}
            """
        let backends = [failing, redirecting, mirror]
        try await serve(yaml: yaml, stopping: backends) { node async throws in
            #expect(try node.get().values("location") == ["/next"])
            try mirror.record.wait { !$0.requests.isEmpty }
            for backend in backends { #expect(backend.requests.map { $0.values("host") } == [["\(backend.address)"]]) }
        }
    }
}
