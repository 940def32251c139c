import ApusConfiguration
import Testing

@testable import Caching

/// Calls `body` with a head whose header lines are separated by `|`.
func withHead<Result>(
    _ lines: String,
    start: String = "GET /a HTTP/1.1",
    _ body: (UnsafeRawBufferPointer) throws -> Result
) rethrows -> Result {
    try Array(([start] + lines.split(separator: "|").map(String.init) + ["", ""]).joined(separator: "\r\n").utf8)
        .withUnsafeBytes(body)
}

struct StorageRulesTests {
    /// Returns the seconds for which a response is fresh, refreshable and a fallback, or why it is not stored.
    private func verdict(
        _ lines: String,
        status: Int = 200,
        hasCredentials: Bool = false,
        removesSetCookie: Bool = false
    ) -> String {
        var settings = CacheSettings()
        (settings.ttl, settings.maxTTL) = ([200: .seconds(1), 503: .seconds(2)], .seconds(500))
        (settings.staleWhileRevalidate, settings.staleIfError) = (.seconds(10), .seconds(100))
        let rules = StorageRules(settings, removesSetCookie: removesSetCookie)
        do {
            let found = try withHead(lines.replacing("CC:", with: "Cache-Control:")) {
                try rules.terms(status: status, head: $0, hasCredentials: hasCredentials, now: 0, unixSeconds: 60)
                    .freshness
            }
            return [found.freshUntil, found.refreshableUntil, found.fallbackUntil].map { "\($0 / Freshness.second)" }
                .joined(separator: " ")
        } catch {
            return (error as? CacheDetail)?.rawValue ?? "\(error)"
        }
    }

    private static let responses: [String: String] = [
        "": "1 11 101",
        "CC: max-age=5": "5 15 105",
        "CC: MAX-AGE=\"5\", x=\"max-age=1, \\\"private\"|CC: max-age=9": "5 15 105",
        "CC: max-age=99999999999999999999999": "500 510 600",
        "CC: max-age=9000|Age: 8000": "500 510 600",
        "CC: max-age=5|Age: 7": "0 8 98",
        "CC: max-age=50|Date: Thu, 01 Jan 1970 00:00:29 GMT": "20 30 120",
        "Date: Thu, 01 Jan 1970 00:00:29 GMT": "1 11 101",
        "Expires: Thu, 01 Jan 1970 00:01:07 GMT": "7 17 107",
        "CC: max-age=1, s-maxage=5": "5 5 5",
        "CC: s-maxage=5, stale-while-revalidate=1, stale-if-error=2": "5 6 7",
        "CC: max-age=5, stale-if-error=9, must-revalidate": "5 5 5",
        "CC: proxy-revalidate": "1 1 1",
        "CC: max-age=5, no-cache|ETag: \"a\"": "0 0 0",
        "CC: max-age=0|ETag: \"a\"": "0 0 0",
        "CC: no-cache": "expired", "CC: max-age=-1": "expired", "Expires: 0": "expired",
        "CC: max-age=9|X-Accel-Expires: 2": "2 12 102", "X-Accel-Expires: @1": "no-store",
        "X-Accel-Buffering: no": "stream",
        "Content-Type: application/x-ndjson": "stream",
        "Content-Type: application/x-ndjson|Content-Length: 1": "1 11 101",
        "Pragma: no-cache": "no-lifetime",
        "CC: public|CC: Private=\"x\"": "private", "CC: max-age=5;private": "private",
        "CC: no-store": "no-store", "CC: x=\"a, private": "no-store", "X-Accel-Expires: 0": "no-store",
        "CDN-CC: no-cache": "no-store", "CDN-CC: max-age=0": "no-store", "CDN-CC: max-age=9": "1 11 101",
        "CC: public, max-age=5|set-cookie: a=b": "set-cookie",
        "Vary: a|Vary: b, *": "vary", "Trailer: a": "trailers", "Cache-Groups: unquoted": "invalid-groups",
        "Content-Type: Text/Event-Stream;charset=utf-8": "stream",
    ]

    @Test func anonymousRequests() {
        for (lines, expected) in Self.responses { #expect(verdict(lines) == expected, "\(lines)") }
        #expect(verdict("Set-Cookie: a=b", removesSetCookie: true) == "1 11 101")
        #expect(verdict(String(repeating: "a: b|", count: 195)) == "too-large")
        #expect([404, 500, 503].map { verdict("", status: $0) } == ["no-lifetime", "status", "2 2 2"])
    }

    @Test func credentialsNeedAPublicLifetime() {
        for lines in ["", "CC: max-age=5", "CC: public", "CC: public, max-age=0|ETag: a", "CC: s-maxage=5, no-cache"] {
            #expect(verdict(lines, hasCredentials: true) == "credentials", "\(lines)")
        }
        for lines in ["CC: public, max-age=5", "CC: s-maxage=5"] {
            #expect(verdict(lines, hasCredentials: true) == "5 5 5")
        }
    }

    @Test func storedHeadsBelongToNoClient() {
        let lines = "Connection: close, X-Hop|x-hop: 1|Set-Cookie: a|Age: 1|Transfer-Encoding: chunked|A: b"
        let shared = withHead(lines, start: "HTTP/1.1 200 OK") { CacheHeads.shared($0, date: "today") }
        #expect(String(decoding: shared, as: UTF8.self) == "HTTP/1.1 200 OK\r\nA: b\r\nDate: today\r\n")
    }
}
