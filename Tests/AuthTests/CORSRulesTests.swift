import HTTPWire
import Testing

@testable import Auth

@Suite("CORS")
struct CORSRulesTests {
    @Test("a wildcard matches only its own subdomains or ports")
    func patterns() {
        let all = CORSOriginPattern("https://*.example.com")
        for origin in ["https://a.example.com", "https://a.b.example.com"] { #expect(all.matches(Array(origin.utf8))) }
        for origin in [
            "https://example.com", "https://.example.com", "http://a.example.com", "https://a.example.com.evil.org",
            "https://evil.org/.example.com", "https://evil.org:1.example.com", "https://a.example.com:8443", "null", "",
        ] {
            #expect(!all.matches(Array(origin.utf8)), "\(origin)")
        }
        #expect(CORSOriginPattern("http://localhost:*").matches(Array("http://localhost:5173".utf8)))
        #expect(CORSOriginPattern("https://App.example.com").matches(Array("https://app.example.com".utf8)))
    }

    private func text(_ lines: [UInt8]) -> [String] {
        String(decoding: lines, as: UTF8.self).split(separator: "\r\n").map(String.init)
    }

    @Test("a response echoes an allowed origin")
    func responses() {
        let rules = CORSRules(
            allowedOrigins: [CORSOriginPattern("https://a.example")],
            exposedHeaders: ["x-total"],
            allowsCredentials: true
        )
        #expect(
            self.text(rules.responseHeaders(forOrigin: UnsafeRawBufferPointer("https://a.example"))) == [
                "Access-Control-Allow-Origin: https://a.example", "Access-Control-Allow-Credentials: true",
                "Vary: Origin", "Access-Control-Expose-Headers: x-total",
            ]
        )
        #expect(
            self.text(rules.responseHeaders(forOrigin: UnsafeRawBufferPointer("https://b.example"))) == ["Vary: Origin"]
        )
        #expect(self.text(rules.responseHeaders(forOrigin: nil)) == ["Vary: Origin"])
        let open = CORSRules(allowedOrigins: nil, allowsCredentials: true)
        #expect(self.text(open.responseHeaders(forOrigin: nil)) == ["Access-Control-Allow-Origin: *"])
    }

    @Test("a preflight response lists what is allowed")
    func preflights() {
        let vary = "Vary: Origin, Access-Control-Request-Method, Access-Control-Request-Headers"
        let rules = CORSRules(
            allowedOrigins: [CORSOriginPattern("https://a.example")],
            allowedMethods: ["GET", "PUT"],
            maxAgeSeconds: 600
        )
        let (put, names) = (UnsafeRawBufferPointer("PUT"), UnsafeRawBufferPointer("x-a,x-b"))
        #expect(
            self.text(
                rules.preflightHeaders(
                    forOrigin: UnsafeRawBufferPointer("https://a.example"),
                    requestedMethod: put,
                    requestedHeaders: names
                )
            ) == [
                "Access-Control-Allow-Origin: https://a.example", "Access-Control-Allow-Methods: GET, PUT",
                "Access-Control-Allow-Headers: x-a,x-b", "Access-Control-Max-Age: 600", vary,
            ]
        )
        #expect(
            self.text(
                rules.preflightHeaders(
                    forOrigin: UnsafeRawBufferPointer("https://b.example"),
                    requestedMethod: put,
                    requestedHeaders: names
                )
            ) == [vary]
        )
    }
}
