import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct YAMLTests {
    @Test(arguments: syntax)
    func syntaxErrorsIncludeARemedy(_ errorCase: ErrorCase) {
        #expect(failures(of: errorCase.yaml) == [errorCase.error])
    }

    @Test func aByteThatIsNotUTF8IsReported() {
        var bytes = Array("node:\n  name: é".utf8)
        bytes.append(0xFF)
        do throws(ConfigurationErrors) {
            _ = try Configuration.load(bytes: bytes, file: "apus.yaml") { _ in nil }
            Issue.record("not UTF-8, and loaded")
        } catch {
            #expect(error.description == "apus.yaml:2:10: error: is not UTF-8 text; save the file as UTF-8")
        }
    }

    @Test func aFileOverTheSizeLimitIsReported() {
        let yaml = Sample.minimal + "#" + String(repeating: "x", count: Configuration.maxFileBytes)
        #expect(
            failures(of: yaml) == [
                "apus.yaml:1:1: error: must be at most 16 MiB; shorten the file or split it across nodes"
            ]
        )
    }

    @Test func everyDuplicateKeyIsReportedBesidesTheOtherErrors() {
        let yaml = """
            pools:
              api:
                backends: [10.0.0.1:80]
                keepalive: 1
                "keepalive": 99999
            pools:
              web: {backends: [10.0.0.1:80]}
            listeners:
              web: {address: 0.0.0.0:80, pool: web, tls: 1}

            """
        #expect(
            failures(of: yaml) == [
                "apus.yaml:1:1: error: pools: the key appears again on line 6; keep one",
                "apus.yaml:4:5: error: pools.api.keepalive: the key appears again on line 5; keep one",
                "apus.yaml:9:46: error: listeners.web.tls: must be a mapping with the keys "
                    + "certificates, auto, strict_sni, minimum_version, ciphers, "
                    + "client_certificates, hsts, handshakes, alpn, on_demand, got 1",
            ]
        )
        let inner = yaml.split(separator: "\n").filter { !$0.hasPrefix("  web: {b") && $0 != "pools:" }
        #expect(
            failures(of: "pools:\n" + inner.joined(separator: "\n")) == [
                "apus.yaml:4:5: error: pools.api.keepalive: the key appears again on line 5; keep one",
                "apus.yaml:5:18: error: pools.api.keepalive: must be 0 to 10000, got 99999",
                "apus.yaml:7:36: error: listeners.web.pool: no pool is named \"web\"; pools are api",
                "apus.yaml:7:46: error: listeners.web.tls: must be a mapping with the keys "
                    + "certificates, auto, strict_sni, minimum_version, ciphers, "
                    + "client_certificates, hsts, handshakes, alpn, on_demand, got 1",
            ]
        )
    }

    @Test func aKeyThatAppearsThriceIsReportedTwice() {
        let yaml = Sample.root("drain: {}", "drain: {}", "drain: {}")
        #expect(
            failures(of: yaml) == [
                "apus.yaml:8:1: error: drain: the key appears again on line 10; keep one",
                "apus.yaml:9:1: error: drain: the key appears again on line 10; keep one",
            ]
        )
    }

    @Test func everyOneOfManyDuplicateKeysIsReported() {
        let yaml = (0..<1_000).map { "key\($0): 1\n" }.joined()
        #expect(failures(of: yaml + yaml).count { $0.hasSuffix("; keep one") } == 1_000)
    }

    @Test func tagsAreReportedAtTheirLocation() {
        let yaml = Sample.pools + "listeners:\n  web: {address: !!str 0.0.0.0:80, pool: !mine api}\n"
        #expect(
            failures(of: yaml) == [
                "apus.yaml:5:42: error: listeners.web.pool: tags are not supported; remove \"!mine\""
            ]
        )
    }

    @Test func starsInStringsAndCommentsAreNotAliases() throws {
        let hosts = (0..<8).map { "\"*.example\($0).com\"" }.joined(separator: ", ")
        let yaml = Sample.routes("# a && b, *b *b *b *b *b *b", "- {match: {host: [\(hosts)]}, pool: api}")
        #expect(try load(yaml).listeners.count == 1)
    }

    static let syntax = [
        ErrorCase("", "1:1", "is empty; a configuration needs at least 'listeners' and 'pools'"),
        ErrorCase("# nothing\n", "1:1", "is empty; a configuration needs at least 'listeners' and 'pools'"),
        ErrorCase(
            "listeners:\n\tweb: 1\n",
            "2:1",
            """
            not valid YAML: while scanning for the next token, found character that cannot start any token; \
            indent with spaces, not with tabs
            """
        ),
        ErrorCase(
            "host: *.example.com\n",
            "1:8",
            """
            not valid YAML: while scanning an alias, did not find expected alphabetic or numeric character; \
            put text that begins with * or & in quotes, such as "*.example.com"
            """
        ),
        ErrorCase(
            Sample.root("node: *example"),
            "8:7",
            "node: no earlier anchor is named &example; put text that begins with * in quotes"
        ),
        ErrorCase(
            "name: @home\n",
            "1:7",
            """
            not valid YAML: while scanning for the next token, found character that cannot start any token; \
            put text that begins with "@" in quotes
            """
        ),
        ErrorCase(
            "```yaml\n" + Sample.minimal + "```\n",
            "1:1",
            """
            not valid YAML: while scanning for the next token, found character that cannot start any token; \
            remove the lines with ```, which are Markdown, not YAML
            """
        ),
        ErrorCase(
            "address: [::]:8080\n",
            "1:11",
            """
            not valid YAML: while parsing a flow node, did not find expected node content; \
            put an address that begins with [ in quotes, such as "[::]:8080"
            """
        ),
        ErrorCase(
            "node: [",
            "1:8",
            "not valid YAML: while parsing a flow node, did not find expected node content"
        ),
        ErrorCase(
            "node:\n  name: a\n threads: 1\n",
            "3:2",
            """
            not valid YAML: while parsing a block mapping that begins on line 1, did not find expected key; \
            check the indentation: keys of one mapping begin in the same column
            """
        ),
        ErrorCase(
            "node: name: a\n",
            "1:11",
            """
            not valid YAML: mapping values are not allowed in this context; \
            put text that contains ": " in quotes, and begin keys of one mapping in the same column
            """
        ),
        ErrorCase(
            "node:\n  name: a\n  threads\nlog: {}\n",
            "4:1",
            """
            not valid YAML: while scanning a simple key that begins on line 3, could not find expected ':'; \
            write KEY: VALUE
            """
        ),
        ErrorCase(
            "a: \"b\nc: d\ne: [\"f\"]\n",
            "1:4",
            "not valid YAML: the string that begins here has no closing \" on its line"
        ),
        ErrorCase(
            "a: b\nc: {d: 'e}\nf: g\n",
            "2:8",
            "not valid YAML: the string that begins here has no closing ' on its line"
        ),
        ErrorCase(
            "a: [\"b, \"c\"]\n",
            "1:5",
            """
            not valid YAML: unexpected text after the quoted string that begins here; check its closing ", \
            and escape an inner " as \\"
            """
        ),
        ErrorCase(
            "a: 'it's'\n",
            "1:4",
            """
            not valid YAML: unexpected text after the quoted string that begins here; check its closing ', \
            and escape an inner ' as ''
            """
        ),
        ErrorCase("a:\n  b:\"c\"\n  d: e\n", "2:5", "not valid YAML: put a space after the colon of \"b:\""),
        ErrorCase("a:\n  b: c\n  d:e\nf: g\n", "3:5", "not valid YAML: put a space after the colon of \"d:\""),
        ErrorCase("a: {b:\"[::]:80\", c: d}\n", "1:7", "not valid YAML: put a space after the colon of \"b:\""),
        ErrorCase("a:\n  - b:c.d:80\n    e: f\n", "2:7", "not valid YAML: put a space after the colon of \"b:\""),
        ErrorCase(
            "a:\n  - localhost:80\n    e: f\n",
            "3:6",
            """
            not valid YAML: mapping values are not allowed in this context; \
            put text that contains ": " in quotes, and begin keys of one mapping in the same column
            """
        ),
        ErrorCase(
            Sample.root("drain:\n  notice:5s"),
            "9:3",
            """
            drain: must be a mapping with the keys notice, deadline, got "notice:5s"; \
            put a space after the colon of "notice:"
            """
        ),
        ErrorCase(
            Sample.root("node: {name:a}"),
            "8:8",
            "node.name:a: unknown key; put a space after the colon of \"name:\""
        ),
        ErrorCase(
            "a: 1\n---\nb: 1\n",
            "2:1",
            "must be a single YAML document; remove the \"---\" line and any other documents"
        ),
        ErrorCase("a\n\u{0}b: 1\n", "2:1", "contains the control character U+0000; remove it"),
        ErrorCase("a: \u{1B}[0m\n", "1:4", "contains the control character U+001B; remove it"),
        ErrorCase(
            "5\n",
            "1:1",
            "must be a mapping with the keys node, cluster, listeners, pools, health, admin, metrics, drain, log, resolver, "
                + "certificates, traces, maps, docker, kubernetes, rollout, include, got 5"
        ),
    ]
}
