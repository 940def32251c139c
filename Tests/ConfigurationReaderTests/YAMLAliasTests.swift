import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

/// YAML anchors, aliases and merge keys.
@Suite struct YAMLAliasTests {
    @Test func anAliasExpandsToItsAnchor() throws {
        let yaml = """
            x-check: &check {path: /health, interval: 2s}
            listeners:
              web: {address: &at 0.0.0.0:80, pool: &name api}
            pools:
              *name :
                backends: &backends [10.0.0.1:80, 10.0.0.2:80]
                health_check: *check
              spare:
                backends: *backends
                health_check: {<<: *check, interval: 9s}

            """
        let written = """
            listeners:
              web: {address: 0.0.0.0:80, pool: api}
            pools:
              api:
                backends: [10.0.0.1:80, 10.0.0.2:80]
                health_check: {path: /health, interval: 2s}
              spare:
                backends: [10.0.0.1:80, 10.0.0.2:80]
                health_check: {path: /health, interval: 9s}

            """
        #expect(try load(yaml) == load(written))
    }

    @Test func explicitKeysAndEarlierMergesTakePrecedence() throws {
        let yaml = """
            x-one: &one {keepalive: 1, max_connections: 1}
            x-two: &two {keepalive: 2, max_connections: 2, critical: true}
            listeners:
              web: {address: 0.0.0.0:80, pool: api}
            pools:
              api:
                <<: [*one, *two]
                keepalive: 3
                backends: [10.0.0.1:80]

            """
        let pool = try load(yaml).pools[0]
        #expect(pool.maxIdleConnections == 3)
        #expect(pool.maxConnections == 1)
        #expect(pool.isRequiredForReadiness)
    }

    @Test func anAliasUsesTheLatestAnchor() throws {
        let yaml = """
            listeners:
              web: {address: 0.0.0.0:80, pool: api}
            pools:
              api: {backends: [10.0.0.1:80], keepalive: &n 1}
              two: {backends: [10.0.0.1:80], keepalive: *n}
              three: {backends: [10.0.0.1:80], keepalive: &n 3}
              four: {backends: [10.0.0.1:80], keepalive: *n}

            """
        #expect(try load(yaml).pools.map(\.maxIdleConnections) == [1, 1, 3, 3])
    }

    @Test func aParameterMayBeNamedAsAMergeKey() throws {
        let yaml = Sample.routes("- {match: {query: {<<: {present: true}}}, pool: api}")
        #expect(try load(yaml).listeners[0].routes[0].match.query == [.init(name: "<<", value: .present(true))])
    }

    @Test func errorsAreReportedAtTheAlias() {
        let yaml =
            Sample.root("node: *later", "log: &later {level: info}", "drain: {<<: *later, notice: 1s}") + """
                x-c: &c [*c]
                x-a: &text word
                admin: {<<: *text}

                """
        #expect(
            failures(of: yaml) == [
                "apus.yaml:8:7: error: node: no earlier anchor is named &later; put text that begins with * in quotes",
                "apus.yaml:9:14: error: drain.level: unknown key; known keys are notice, deadline",
                "apus.yaml:11:10: error: x-c[0]: no earlier anchor is named &c; put text that begins with * in quotes",
                "apus.yaml:13:8: error: admin.address: required key is missing; where the admin API listens, such as "
                    + "127.0.0.1:9901",
                "apus.yaml:13:13: error: admin.<<: must refer to a mapping, got word",
            ]
        )
    }

    @Test func aliasesCannotExceedTheDepthLimit() {
        let chain = (1...60).map { "x-\($0): &a\($0) [*a\($0 - 1)]" }.joined(separator: "\n")
        let errors = failures(of: Sample.root("x-0: &a0 1", chain))
        #expect(errors == ["apus.yaml:39:13: error: x-31[0]: is nested too deeply; the limit is 32 levels"])
    }

    @Test func aliasExpansionIsLimited() throws {
        let list = "x-a: &a [" + Array(repeating: "1", count: 999).joined(separator: ",") + "]"
        func file(_ count: Int) -> String {
            Sample.root(list, "x-b: [" + Array(repeating: "*a", count: count).joined(separator: ",") + "]")
        }
        #expect(try load(file(100)) == load(Sample.minimal))
        #expect(
            failures(of: file(110)) == [
                "apus.yaml:9:307: error: x-b[100]: aliases expand to more than 100000 values; use fewer aliases"
            ]
        )
    }
}
