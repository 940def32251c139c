import Testing

@testable import HTTPWire

@Suite("Content negotiation")
struct NegotiationTests {
    @Test(
        "the format follows Accept and defaults to plain text",
        arguments: [
            ("", .text), ("*/*", .text), ("text/*", .text), ("text/html", .html), ("image/png", nil),
            // Firefox, Chromium, axios, and fetch() with an explicit Accept.
            ("text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8", .html),
            ("text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,*/*;q=0.8", .html),
            ("application/json, text/plain, */*", .json), ("application/json", .json),
            ("application/problem+json", .json), ("application/*", .json), ("TEXT/HTML", .html),
            ("text/html;q=0.5, application/json;q=0.9", .json), ("text/html;q=0, */*", .text),
            ("text/plain;q=0, */*", .json), ("*/*;q=0", nil), ("text/html; charset=\"a,b\";q=1.0", .html),
            ("text/html;q=nonsense, application/json;q=0.1", .json), (",, ,text/html", .html),
            ("text/plain, text/html", .text), ("text/html, text/plain", .html), ("text/html;level=1;q=0.3", .html),
        ] as [(String, LocalResponseFormat?)]
    )
    func format(accept: String, expected: LocalResponseFormat?) {
        let format = Array(accept.utf8).withUnsafeBytes {
            LocalResponseFormat.negotiate(acceptHeader: $0, among: [.text, .json, .html])
        }
        #expect(format == expected)
    }

    @Test("a client that prefers HTML is treated as a browser")
    func page() {
        let browsers = [
            "text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,*/*;q=0.8", "TEXT/HTML;q=0.9",
            "text/html, text/plain, text/sgml, */*;q=0.01", "text/xml,application/xhtml+xml,text/html;q=0.9,*/*;q=0.5",
        ]
        let programs = [
            "", "*/*", "application/json", "application/json, text/plain, */*", "text/html;q=0, */*", "text/html;q=0",
            "application/json, text/html;q=0.5", "application/problem+json, text/html",
            "image/avif,image/webp,*/*;q=0.8",
            "application/rss+xml, application/xml;q=0.9, text/html;q=0.2, */*;q=0.1",
        ]
        for accept in browsers + programs {
            let isWanted = Array(accept.utf8).withUnsafeBytes(LocalResponseFormat.prefersHTML)
            #expect(isWanted == browsers.contains(accept), "\(accept)")
        }
    }

    @Test("the server's order breaks ties")
    func order() {
        let any = Array("*/*".utf8)
        #expect(
            any.withUnsafeBytes { LocalResponseFormat.negotiate(acceptHeader: $0, among: [.html, .text]) } == .html
        )
        #expect(any.withUnsafeBytes { LocalResponseFormat.negotiate(acceptHeader: $0, among: []) } == nil)
    }

    @Test(
        "the client's most preferred coding is used",
        arguments: [
            ("", nil), ("gzip", .gzip), ("gzip, deflate, br, zstd", .zstd), ("gzip, deflate", .gzip), ("br", nil),
            ("*", .zstd), ("*;q=0", nil), ("gzip;q=0", nil), ("gzip;q=0, *", .zstd), ("zstd;q=0.5, gzip", .gzip),
            ("identity", nil), ("identity, gzip;q=0.5", nil), ("gzip;q=1.0, identity; q=0.5, *;q=0", .gzip),
            ("X-GZIP", .gzip), ("gzip;q=0.001", .gzip), ("gzip;q=2", nil), ("zstd;q=0, gzip;q=0.1", .gzip),
        ] as [(String, ContentCoding?)]
    )
    func coding(accept: String, expected: ContentCoding?) {
        let coding = Array(accept.utf8).withUnsafeBytes {
            ContentCoding.negotiate(acceptEncoding: $0, among: [.zstd, .gzip])
        }
        #expect(coding == expected)
    }
}
