import HTTPWire
import TestSupport
import Testing

@testable import ApusConfiguration
@testable import Routing

@Suite struct RouterTests {
    typealias Match = Route.Match

    /// The index of the first of these routes that matches.
    private func winner(
        _ matches: [Match],
        line: String = "GET / HTTP/1.1",
        host: String = "example.com",
        headers: [String] = []
    ) throws -> Int? {
        let routes = matches.enumerated().map { Route(match: $0.element, pool: $0.offset) }
        // Put many non-matching routes first, so that the index is used.
        let others = (0..<20).map { Route(match: Match(path: .exact("/none/\($0)"), methods: ["NONE"]), pool: -1 - $0) }
        let walked = try Router(routes)
        let looked = try Router(others + routes)
        let results = Sample.withRequest(line: line, host: host, headers: headers) {
            (
                walked.target(for: RequestView($0, $1), body: .unusable),
                looked.target(for: RequestView($0, $1), body: .unusable)
            )
        }
        let (target, other) = try #require(results, "not a request: \(line)")
        #expect(target == other, "walk and look-up differ")
        guard case .pool(let pool) = target else { return nil }
        return pool
    }

    private func isMatch(
        _ match: Match,
        line: String = "GET / HTTP/1.1",
        host: String = "a.test",
        headers: [String] = []
    )
        throws -> Bool
    {
        try self.winner([match], line: line, host: host, headers: headers) == 0
    }

    @Test func a_route_without_conditions_takes_everything() throws {
        #expect(try self.winner([Match()], line: "OPTIONS * HTTP/1.1", host: "") == 0)
        #expect(try self.winner([Match(), Match(path: .exact("/"))]) == 0)
        #expect(try self.winner([Match(path: .exact("/x")), Match()]) == 1)
    }

    @Test func without_a_route_there_is_no_pool() throws {
        #expect(try self.winner([]) == nil)
        #expect(try self.winner([Match(path: .exact("/x"))]) == nil)
    }

    @Test func order_wins_over_specificity() throws {
        let broad = Match(hosts: [.wildcard(suffix: "test")], path: .prefix("/"))
        let narrow = Match(hosts: [.exact("a.test")], path: .exact("/v1"))
        #expect(try self.winner([broad, narrow], line: "GET /v1 HTTP/1.1", host: "a.test") == 0)
        #expect(try self.winner([narrow, broad], line: "GET /v1 HTTP/1.1", host: "a.test") == 0)
        #expect(try self.winner([narrow, broad], line: "GET /v2 HTTP/1.1", host: "a.test") == 1)
        #expect(
            try self.winner([Match(methods: ["PUT"]), broad, Match()], line: "GET /v1 HTTP/1.1", host: "b.org") == 2
        )
    }

    @Test(arguments: [
        ("a.test", true), ("A.Test", true), ("a.test:8080", true), ("a.test.", true), ("a.test.:80", true),
        ("a.test..", false), ("b.a.test", false), ("a.tes", false), ("", false),
    ])
    func a_host_is_matched_without_port_and_case(host: String, expected: Bool) throws {
        #expect(try self.isMatch(Match(hosts: [.exact("a.test")]), host: host) == expected)
    }

    @Test(arguments: [
        ("b.a.test", true), ("c.b.a.test", true), ("B.A.TEST:1", true), ("b.a.test.", true), ("a.test", false),
        ("ba.test", false), (".a.test", false), ("b.a.test.com", false),
    ])
    func a_wildcard_matches_one_or_more_labels(host: String, expected: Bool) throws {
        #expect(try self.isMatch(Match(hosts: [.wildcard(suffix: "a.test")]), host: host) == expected)
    }

    @Test func no_name_is_too_long_for_a_wildcard() throws {
        for length in [100, 127, 150, 2_500] {
            let host = String(repeating: "a.", count: length) + "a.test"
            #expect(try self.isMatch(Match(hosts: [.wildcard(suffix: "a.test")]), host: host), "\(length)")
        }
    }

    @Test func wider_wildcards_apply_alongside_narrower_patterns() throws {
        let matches = [
            Match(hosts: [.exact("x.a.test")], methods: ["PUT"]),
            Match(hosts: [.wildcard(suffix: "a.test")], methods: ["POST"]),
            Match(hosts: [.wildcard(suffix: "test")]),
        ]
        #expect(try self.winner(matches, line: "PUT / HTTP/1.1", host: "x.a.test") == 0)
        #expect(try self.winner(matches, line: "POST / HTTP/1.1", host: "x.a.test") == 1)
        #expect(try self.winner(matches, line: "POST / HTTP/1.1", host: "y.a.test") == 1)
        #expect(try self.winner(matches, host: "x.a.test") == 2)
        #expect(try self.winner(matches, host: "y.a.test") == 2)
        #expect(try self.winner(matches, host: "z.test") == 2)
        #expect(try self.winner(matches, host: "test") == nil)
    }

    @Test func address_literals_are_hosts_too() throws {
        #expect(try self.isMatch(Match(hosts: [.exact("[::1]")]), host: "[::1]:8080"))
        #expect(try self.isMatch(Match(hosts: [.exact("10.0.0.1")]), host: "10.0.0.1:80"))
    }

    @Test func an_absolute_target_overrides_host() throws {
        let match = Match(hosts: [.exact("a.test")])
        #expect(try self.isMatch(match, line: "GET http://A.test:80/x HTTP/1.1", host: "b.test"))
        #expect(try self.isMatch(match, line: "GET http://b.test/x HTTP/1.1", host: "a.test") == false)
    }

    @Test(arguments: [
        ("/v1", true), ("/v1?x=/v2", true), ("/v1/", false), ("/V1", false), ("/v", false), ("/v10", false),
        ("/%761", true), ("/%7", false), ("/%2576", false), ("//v1", true), ("/%2f%2F/v1", true), ("/v1%2f", false),
        ("http://a.test//v1", true), ("/v1;a=1", true), ("/;a/v1", true), ("/\\v1", true),
        ("/v1%0a", false),
    ])
    func exact_paths_are_normalized(target: String, expected: Bool) throws {
        #expect(try self.isMatch(Match(path: .exact("/v1")), line: "GET \(target) HTTP/1.1") == expected)
    }

    @Test(arguments: [
        ("/v1", true), ("/v1/", true), ("/v1/x", true), ("/v1?q", true), ("/v1//x", true), ("/v10", false),
        ("/v", false),
        ("/", false), ("//v1", true), ("/%761/x", true), ("/v1%2Fx", true), ("/x/v1", false),
    ])
    func a_prefix_ends_at_a_segment_border(target: String, expected: Bool) throws {
        #expect(try self.isMatch(Match(path: .prefix("/v1")), line: "GET \(target) HTTP/1.1") == expected)
    }

    @Test func the_prefix_of_all_paths_is_a_slash() throws {
        let match = Match(path: .prefix("/"))
        for target in ["/", "/a", "//", "/a/b?c", "http://a.test/x"] {
            #expect(try self.isMatch(match, line: "GET \(target) HTTP/1.1"))
        }
        #expect(try self.isMatch(match, line: "OPTIONS * HTTP/1.1") == false)
    }

    @Test(arguments: ["http://a.test", "http://a.test?x=1", "http://a.test:80"])
    func an_absolute_target_without_a_path_means_the_root(target: String) throws {
        // RFC 9110, section 4.2.3: an empty path is equivalent to "/".
        #expect(try self.isMatch(Match(path: .prefix("/")), line: "GET \(target) HTTP/1.1"))
        #expect(try self.isMatch(Match(path: .exact("/")), line: "GET \(target) HTTP/1.1"))
        #expect(try self.isMatch(Match(path: .regex("/")), line: "GET \(target) HTTP/1.1"))
        #expect(try self.isMatch(Match(path: .exact("/x")), line: "GET \(target) HTTP/1.1") == false)
    }

    @Test func deep_prefixes_are_found_among_many_routes() throws {
        for depth in [1, 10, 63, 64, 65, 100] {
            let prefix = String(repeating: "/a", count: depth)
            #expect(try self.isMatch(Match(path: .prefix(prefix)), line: "GET \(prefix)/x HTTP/1.1"), "depth \(depth)")
        }
        let match = Match(path: .prefix("/a"))
        #expect(try self.isMatch(match, line: "GET \(String(repeating: "/a", count: 200)) HTTP/1.1"))
    }

    @Test(arguments: [("/a1", true), ("/a12/b", false), ("/a", false), ("x/a1", false), ("/a1?z", true)])
    func a_regex_must_match_the_whole_path(target: String, expected: Bool) throws {
        let line = target.hasPrefix("/") ? "GET \(target) HTTP/1.1" : "GET /\(target) HTTP/1.1"
        #expect(try self.isMatch(Match(path: .regex("/a[0-9]+")), line: line) == expected)
    }

    @Test func methods_are_case_sensitive() throws {
        let match = Match(methods: ["GET", "PURGE"])
        for (method, expected) in [("GET", true), ("PURGE", true), ("get", false), ("GETS", false), ("PUT", false)] {
            #expect(try self.isMatch(match, line: "\(method) / HTTP/1.1") == expected)
        }
    }

    @Test(arguments: [
        (Route.Value.exact("on"), ["X-A: on"], true), (.exact("on"), ["x-a:  on  "], true),
        (.exact("on"), ["X-A: On"], false),
        (.exact("on"), [], false), (.exact(""), ["X-A:"], true), (.exact(""), [], false),
        (.exact("on"), ["X-A: off", "x-A: on"], true), (.prefix("o"), ["X-A: off"], true),
        (.prefix("off!"), ["X-A: off"], false),
        (.regex("o(n|ff)"), ["X-A: off"], true), (.regex("o"), ["X-A: on"], false), (.present(true), ["X-A:"], true),
        (.present(true), ["X-B: 1"], false), (.present(false), ["X-A:"], false), (.present(false), ["X-AB: 1"], true),
    ])
    func headers_have_conditions(value: Route.Value, headers: [String], expected: Bool) throws {
        let match = Match(headers: [Route.NamedValue(name: "x-a", value: value)])
        #expect(try self.isMatch(match, headers: headers) == expected)
    }

    @Test(arguments: [
        (Route.Value.exact("1"), "b=1", true), (.exact("1"), "a=2; b=1; c", true), (.exact("1"), "B=1", false),
        (.exact("1"), "b=\"1\"", true), (.exact("1"), "bb=1", false), (.exact("1"), "a=b=1", false),
        (.exact("1"), "b=2; b=1", false), (.present(true), "b", true), (.present(false), "a=b", true),
        (.prefix("1"), "b=12", true),
    ])
    func cookies_have_conditions(value: Route.Value, cookie: String, expected: Bool) throws {
        let match = Match(cookies: [Route.NamedValue(name: "b", value: value)])
        #expect(try self.isMatch(match, headers: ["Cookie: \(cookie)"]) == expected)
    }

    @Test(arguments: [
        (Route.Value.exact("1"), "/?b=1", true), (.exact("1"), "/?a=2&b=1&c", true), (.exact("1"), "/?B=1", false),
        (.exact(""), "/?b", true), (.exact(""), "/?b=", true), (.present(true), "/?", false),
        (.present(false), "/", true),
        (.exact("1"), "/?bb=1", false), (.exact("1"), "/?b=2&b=1", true), (.exact("1"), "/?b=2&&c=1&b=3", false),
        (.exact("1=2"), "/?b=1=2", true), (.exact("1"), "/b=1", false), (.exact("1"), "/?b=%31", true),
        (.exact("1"), "/?%62=1", true), (.exact("a b"), "/?b=a+b", true), (.exact("a b"), "/?b=a%20b", true),
        (.exact("ü&"), "/?b=%c3%BC%26", true), (.exact("50%"), "/?b=50%", true), (.exact("1"), "/?a=%&b=1", true),
        (.prefix("a "), "/?b=x&b=a%20b", true), (.prefix("b"), "/?b=a%20b", false),
        (.regex("a b?"), "/?b=0&b=a+", true), (.regex("a b?"), "/?b=xa+", false),
        (.present(false), "/?%62", false), (.present(true), "/?%62", true), (.present(false), "/?c&c", true),
        // A percent-encoded configured value is equivalent.
        (.exact("%31"), "/?b=%31", true), (.exact("a%20b"), "/?b=a+b", true), (.prefix("a+"), "/?b=a+b", true),
        (.regex("a%20b"), "/?b=a%20b", true), (.regex("c\\+"), "/?b=c+", true),
    ])
    func query_parameters_have_conditions(value: Route.Value, target: String, expected: Bool) throws {
        let match = Match(query: [Route.NamedValue(name: "b", value: value)])
        #expect(try self.isMatch(match, line: "GET \(target) HTTP/1.1") == expected)
    }

    @Test(arguments: ["a[]", "a%5B%5D", "a%5b]"])
    func a_parameter_is_found_by_its_name_however_it_is_written(name: String) throws {
        let match = Match(query: [Route.NamedValue(name: name, value: .exact("1"))])
        for target in ["/?a[]=1", "/?a%5B%5D=1", "/?a[]=0&a%5b]=1"] {
            #expect(try self.isMatch(match, line: "GET \(target) HTTP/1.1"), "\(target)")
        }
        #expect(try self.isMatch(match, line: "GET /?a=1 HTTP/1.1") == false)
    }

    @Test func all_conditions_must_hold() throws {
        let match = Match(
            hosts: [.exact("a.test")],
            path: .prefix("/v1"),
            methods: ["GET"],
            headers: [
                Route.NamedValue(name: "x-a", value: .exact("1")), Route.NamedValue(name: "x-b", value: .present(true)),
            ],
            cookies: [Route.NamedValue(name: "c", value: .exact("1"))],
            query: [Route.NamedValue(name: "q", value: .exact("1"))]
        )
        let line = "GET /v1?q=1 HTTP/1.1"
        let headers = ["X-A: 1", "X-B: x", "Cookie: c=1"]
        #expect(try self.isMatch(match, line: line, headers: headers))
        #expect(try self.isMatch(match, line: "PUT /v1?q=1 HTTP/1.1", headers: headers) == false)
        #expect(try self.isMatch(match, line: "GET /v1?q=2 HTTP/1.1", headers: headers) == false)
        #expect(try self.isMatch(match, line: "GET /v2?q=1 HTTP/1.1", headers: headers) == false)
        #expect(try self.isMatch(match, line: line, host: "b.test", headers: headers) == false)
        for index in headers.indices {
            var fewer = headers
            fewer.remove(at: index)
            #expect(try self.isMatch(match, line: line, headers: fewer) == false)
        }
    }

    /// The raw routing result, for requests that cannot be routed.
    private func target(_ route: Route, line: String, headers: [String] = []) throws -> RouteTarget? {
        let router = try Router([route, Route(match: Match(), pool: 1)])
        return Sample.withRequest(line: line, headers: headers) {
            router.target(for: RequestView($0, $1), body: .unusable)
        }
    }

    @Test(
        arguments: [
            ("/x/../a", RouteTarget.hasDotSegments), ("/..", .hasDotSegments), ("/./a", .hasDotSegments),
            ("/a/.", .hasDotSegments),
            ("/x/%2E%2e/a", .hasDotSegments), ("/x/%2e", .hasDotSegments), ("http://a/../a", .hasDotSegments),
            ("/x%2F..%2fa", .ambiguous), ("/b;x%2f..%2Fa", .ambiguous), ("/x;%2Fadmin", .ambiguous),
            ("/x;a%5cb/c", .ambiguous), ("/%u0061", .ambiguous), ("/x/..;v=1/a", .ambiguous), ("/x\\..\\a", .ambiguous),
        ]
    )
    func dot_segments_block_routing_when_paths_matter(path: String, expected: RouteTarget) throws {
        let line = "GET \(path)?q=/ HTTP/1.1"
        #expect(try self.target(Route(match: Match(path: .prefix("/a")), pool: 0), line: line) == expected)
        #expect(try self.target(Route(match: Match(methods: ["PUT"]), pool: 0), line: line) == .pool(1))
    }

    @Test(arguments: ["/.well-known/x", "/a..", "/...", "/..a/b", "/a.b/", "/x?y=/../", "/;..", "/%2", "/a%"])
    func dots_within_names_are_nothing_special(path: String) throws {
        let route = Route(match: Match(path: .exact("/none")), pool: 0)
        #expect(try self.target(route, line: "GET \(path) HTTP/1.1") == .pool(1))
    }

    @Test func an_aborted_regex_makes_routing_ambiguous() throws {
        let costly = "(?:a|aa)+b|a*bc"
        let value = String(repeating: "a", count: 40) + "bc"
        let header = Match(headers: [Route.NamedValue(name: "x-a", value: .regex(costly))])
        #expect(
            try self.target(Route(match: header, pool: 0), line: "GET / HTTP/1.1", headers: ["X-A: \(value)"])
                == .ambiguous
        )
        let path = Match(path: .regex("/" + costly))
        #expect(try self.target(Route(match: path, pool: 0), line: "GET /\(value) HTTP/1.1") == .ambiguous)
    }

    @Test func an_invalid_regex_is_an_error() {
        let route = Route(match: Match(path: .regex("(")), pool: 0)
        #expect(throws: RegularExpression.Failure.self) { try Router([route]) }
    }
}
