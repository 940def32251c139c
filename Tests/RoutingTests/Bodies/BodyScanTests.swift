import HTTPWire
import TestSupport
import Testing

@testable import ApusConfiguration
@testable import Routing

@Suite struct BodyScanTests {
    private static let padding = String(repeating: "x", count: 200_000)

    /// Routes a body in chunks; returns the target, which is pool 1 for a match, and the bytes read and kept.
    private func route(
        _ body: String,
        by selector: Route.Body.Selector,
        _ test: Route.Body.Test,
        limit: Int? = nil,
        step: Int = 30_000
    ) throws -> (target: RouteTarget, read: Int, kept: Int) {
        let condition = Route.Body(selector: selector, test: test, maxBodyBytes: limit)
        let unreachable = Route.Body(selector: .whole, test: .regex("never"), maxBodyBytes: nil)
        let router = try Router([
            Route(match: .init(path: .exact("/other"), body: unreachable), pool: 0),
            Route(match: .init(body: condition), pool: 1), Route(match: .init(), pool: 2),
        ])
        let headers = ["Transfer-Encoding: chunked", "Content-Type: application/x-www-form-urlencoded"]
        let result = Sample.withRequest(line: "POST / HTTP/1.1", headers: headers) { parser, raw in
            let (scan, bytes) = (BodyScan(budget: RuleMatchingCPUBudget()), Array(body.utf8))
            _ = router.target(for: RequestView(parser, raw), body: .scanned(scan))
            var (read, kept) = (0, 0)
            while !scan.isDecided {
                bytes[read...].prefix(step).withUnsafeBytes { scan.scan($0) }
                read = min(read + step, bytes.count)
                kept = max(kept, scan.capturedBytes)
                scan.update(isComplete: read == bytes.count)
            }
            return (target: router.target(for: RequestView(parser, raw), body: .scanned(scan)), read: read, kept: kept)
        }
        return try #require(result)
    }

    @Test(arguments: [
        (#"{"a": "é😀\n", "b": [1, -2.5e+3, true, null, {}]}"#, true), (#"{"\u0061": "\u00e9\ud83d\ude00\n"}"#, true),
        (#"{"a": "é😀\n", "a": 1}"#, false), (#"{"a": "é😀\n"} x"#, false), (#"{"a": "é😀\n", "b": 01}"#, false),
        (#"{"a": "é😀\n", "b": "\ud83d"}"#, false), (#"{"a": "é😀\n", "b": [}]"#, false), (#"{"a": "é😀\n""#, false),
    ])
    func json_is_matched_for_any_chunk_size(body: String, matches: Bool) throws {
        for step in 1...body.utf8.count {
            let result = try self.route(body, by: .json(pointer: ["a"]), .text("é😀\n"), step: step)
            #expect(result.target == .pool(matches ? 1 : 2), "steps of \(step)")
        }
    }

    @Test(arguments: [("b=%&%61=x+%26", true), ("a=x+%26&a=1", false), ("a=x+%26&%6=1", false), ("a=x+%2", false)])
    func a_form_is_matched_for_any_chunk_size(body: String, matches: Bool) throws {
        for step in 1...body.utf8.count {
            let result = try self.route(body, by: .form(name: "a"), .text("x &"), step: step)
            #expect(result.target == .pool(matches ? 1 : 2), "steps of \(step)")
        }
    }

    @Test(arguments: [(nil, 1), (1 << 20, 1), (100_000, 2)] as [(Int?, Int)])
    func only_a_limit_excludes_a_large_body(limit: Int?, pool: Int) throws {
        let body = #"{"b": "\#(Self.padding)", "a": "y"}"#
        let json = try self.route(body, by: .json(pointer: ["a"]), .text("y"), limit: limit)
        #expect(json.target == .pool(pool) && json.kept < 100)
        #expect(try self.route(body, by: .whole, .regex("y"), limit: limit).target == .pool(pool))
    }

    @Test(arguments: ["\u{89}PNG", #"{"a": "other", "b": ""#, "{}\n{"])
    func a_body_that_cannot_match_is_not_read_further(start: String) throws {
        let result = try self.route(start + Self.padding, by: .json(pointer: ["a"]), .text("y"))
        #expect(result.target == .pool(2) && result.read == 30_000)
    }

    @Test(arguments: [
        ("<a>1</a>", true), ("(?<=x<a>)1", true), ("^x", true), ("</a>x+$", true), ("^<a>", false), ("</a>$", false),
        ("<a>(?!1)", false), ("<b>", false),
    ])
    func a_regex_sees_no_chunk_boundaries(regex: String, matches: Bool) throws {
        for offset in 65_526...65_538 {
            let body = Self.padding.prefix(offset) + "<a>1</a>" + Self.padding.prefix(70_000)
            let result = try self.route(String(body), by: .whole, .regex(regex), step: 65_536)
            #expect(result.target == .pool(matches ? 1 : 2), "at \(offset)")
        }
    }

    @Test func a_regex_search_keeps_little_of_the_body() throws {
        let result = try self.route(String(repeating: Self.padding, count: 20) + "end", by: .whole, .regex("end"))
        #expect(result.target == .pool(1) && result.kept < 100_000)
    }

    @Test(
        arguments: [(10, "", .pool(2)), (10, "<u>", .pool(1)), (90, "<u>", .needsBody)] as [(Int, String, RouteTarget)]
    )
    func a_match_may_span_megabytes(count: Int, end: String, target: RouteTarget) throws {
        let body = "<a>" + String(repeating: Self.padding, count: count) + end
        #expect(try self.route(body, by: .whole, .regex("(?s)<a>.*<u>")).target == target)
    }

    @Test func a_value_too_long_for_its_regex_has_no_route() throws {
        let body = #"{"a": "\#(String(repeating: Self.padding, count: 6))"}"#
        #expect(try self.route(body, by: .json(pointer: ["a"]), .regex("x*")).target == .needsBody)
        #expect(try self.route(body, by: .json(pointer: ["a"]), .prefix("xx")).target == .pool(1))
    }
}
