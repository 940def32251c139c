import Certificates
import HTTPClient
import NIOPosix
import TestTraits
import Testing

@testable import Harness

/// Requests that Apus originates, such as for backend lists, JWKS and ACME.
@Suite("TLS trust of the internal HTTP client", .sockets)
struct HTTPClientTrustTests {
    @Test("a changed CA file applies without a reload, and an invalid one is reported")
    func changedCAs() async throws {
        let (wrong, right) = (try OpenSSLTestCA("Wrong"), try OpenSSLTestCA("Right"))
        let server = try NginxTLSBackend(try right.issue("server", "IP:127.0.0.1"))
        defer {
            server.stop()
            wrong.remove()
            right.remove()
        }
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let trusted = try directory.write("trusted.pem", try PrivateDirectory.text(at: wrong.certificate))
        let client = try HTTPClient(trusting: trusted, eventLoop: MultiThreadedEventLoopGroup.singleton.next())
        let request = HTTPClient.Request(try #require(HTTPURL("https://\(server.address)/")))

        func failure() async -> String? {
            do throws(HTTPClient.Failure) {
                _ = try await client.send(request)
                return nil
            } catch {
                return error.text
            }
        }
        #expect(try #require(await failure()).contains(trusted) == false)
        _ = try directory.write("trusted.pem", "no certificate")
        // A file may be replaced in steps, so the first check reports nothing.
        _ = await failure()
        #expect(try #require(await failure()).contains("reloading the changed TLS files also failed: \(trusted)"))
        #expect(client.takeTLSReloadError() != nil && client.takeTLSReloadError() == nil)

        _ = try directory.write("trusted.pem", try PrivateDirectory.text(at: right.certificate))
        #expect(try await client.send(request).status == 200)
    }
}
