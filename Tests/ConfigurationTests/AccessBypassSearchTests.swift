import Testing

@testable import ApusConfiguration

@Suite struct AccessBypassSearchTests {
    private static let deny = "respond: {status: 403}"

    /// Returns the warnings about bypasses for the routes that each template gives when `#` is replaced by a number.
    private func warnings(_ templates: [String], count: Int) throws -> [String] {
        let routes = templates.flatMap { template in (0..<count).map { "{\(template.replacing("#", with: "\($0)"))}" } }
        let yaml = """
            listeners: {web: {address: "127.0.0.1:80", routes: [\(routes.joined(separator: ", "))]}}
            pools: {php: {backends: ["127.0.0.1:9000"], fastcgi: {root: /srv, scripts: [/*/*.php], path_info: true}}}
            """
        var all: [String] = []
        _ = try Configuration.load(
            yaml: yaml,
            file: "a",
            host: LocalMachineInfo(),
            checkRegex: { _ in nil },
            warn: { all.append($0.message) }
        )
        return all.filter { $0.contains("access control") }
    }

    @Test(arguments: ["pool: php", "files: {directory: /srv, index: index.php}"])
    func at_most_100_bypasses_are_reported(target: String) throws {
        let templates = ["match: {path: /a#/index.php}, \(Self.deny)", "match: {path_prefix: /a#}, \(target)"]
        let all = try self.warnings(templates, count: 150)
        #expect(all.count == 100 && all.last?.contains("/a99/index.php as /a99/ ") == true)
    }

    @Test(arguments: [
        [
            "match: {path_prefix: /a#/admin}, \(deny)",
            "match: {path_prefix: /a#}, pool: php, fastcgi: {scripts: /a#/*.php}",
        ],
        ["match: {path_regex: '/(a#|b#)/.*'}, \(deny)", "match: {host: s#.test}, pool: php"],
        ["match: {host: s#.test, path_regex: '/(a|b)/.*'}, \(deny)", "match: {host: s#.test}, pool: php"],
    ])
    func many_applications_are_checked_within_the_work_limit(templates: [String]) throws {
        #expect(try self.warnings(templates, count: 600) == [])
    }

    @Test func a_search_that_stops_early_says_so() throws {
        let templates = [
            "match: {path_regex: '/(a#|b#)/.*'}, \(Self.deny)",
            "match: {host: s#.test}, pool: php, fastcgi: {scripts: /s#/*.php}",
        ]
        #expect(try self.warnings(templates, count: 100).map { $0.hasPrefix("too many routes overlap") } == [true])
    }

    @Test(arguments: [
        ("a.test", "a.test", true), ("a.test", "b.test", false), ("'*.test'", "b.a.test", true),
        ("b.a.test", "'*.test'", true), ("'*.a.test'", "'*.test'", true), ("'*.a.test'", "a.test", false),
    ])
    func only_routes_that_share_a_host_interact(protected: String, open: String, warns: Bool) throws {
        let templates = [
            "match: {host: \(protected), path: /a/b.php}, \(Self.deny)", "match: {host: \(open)}, pool: php",
        ]
        #expect(try self.warnings(templates, count: 1).count == (warns ? 1 : 0))
    }
}
