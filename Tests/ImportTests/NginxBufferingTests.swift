import ApusConfiguration
import Testing

@testable import Import

@Suite struct NginxBufferingTests {
    private static let pass = "proxy_pass http://10.0.0.1;"

    /// The expected values are those of `request_buffering`, `response_buffering` and `abort_on_close`.
    @Test(arguments: [
        (Self.pass, [true, true, true]),
        ("proxy_buffering on; \(Self.pass)", [true, true, true]),
        ("proxy_buffering off; \(Self.pass)", [true, false, true]),
        ("proxy_ignore_client_abort on; \(Self.pass)", [true, true, false]),
        ("proxy_buffering off; \(Self.pass) } location /b { \(Self.pass)", [true, true, true]),
        ("\(Self.pass) } location /b { proxy_buffering off; \(Self.pass)", [true, true, true]),
        ("grpc_pass 10.0.0.1:80;", [false, false, true]),
    ])
    func keepsTheDefaults(location: String, expected: [Bool]) throws {
        let imported = try nginx("server { location / { \(location) } }")
        let values = imported.configuration.pools.map {
            [$0.buffersRequests, $0.buffersResponses, $0.abortsOnClientHalfClose]
        }
        #expect(values == [expected] && !imported.remarks.joined().contains("proxy_buffering"))
        #expect(imported.outcome.generatedYAML.contains("16 MiB") == expected[1])
    }
}
