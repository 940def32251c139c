import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct VariableMapDefinitionTests {
    @Test func aMapHasTablesAndADefault() throws {
        let maps = try load(
            Sample.root(
                "maps:",
                #"  pool: {key: "${host}", hosts: {"*.example.com": api}, exact: /etc/apus/a.map, default: x}"#,
                #"  limit: {key: "${client_ip}", networks: {10.0.0.0/8: ""}, default: "${client_ip}"}"#,
                #"  new: {key: "${path}", regex: {"^/(.*)": "/${1}"}, prefix: {/a: 1}, ignore_case: true}"#
            )
        ).maps
        #expect(maps.map(\.name) == ["pool", "limit", "new"])
        #expect(
            maps[0].tables == [
                .init(kind: .exact, source: .file("/etc/apus/a.map")),
                .init(kind: .hosts, source: .entries([.init(key: "*.example.com", value: "api")])),
            ]
        )
        #expect(maps[0].defaultValue == "x" && maps[1].defaultValue == "${client_ip}" && maps[2].ignoresCase)
    }

    @Test func routesMatchAndChooseByMaps() throws {
        let yaml = Sample.routes(
            #"- {match: {maps: {bot: "1"}}, respond: {status: 403}}"#,
            #"- pool: "${map:pool}""#,
            "- pool: api"
        )
        let maps = #"maps: {bot: {key: "${host}", exact: {a: 1}}, pool: {key: "${host}", exact: {a: api}}}"#
        let routes = try load(yaml + maps).listeners[0].routes
        #expect(routes[0].match.mapConditions == [.init(name: "bot", value: .exact("1"))])
        #expect(routes[1].target == .named("${map:pool}", pools: ["api"]))
    }

    @Test(arguments: [
        (
            #"a: {key: host, exact: {a: b}}"#,
            #"maps.a.key: must be a template with a variable, such as "${host}", got host; write "${host}""#
        ),
        (
            #"a: {key: "${host}"}"#,
            "maps.a: the map has no entries; add at least one of exact, hosts, networks, prefix, regex"
        ),
        (
            #"a: {key: "${host}", exact: {a: "${1}"}}"#,
            "maps.a.exact.a: ${1} is a capture group, which only 'regex' entries have; remove it"
        ),
        (#"a: {key: "${map:other}", exact: {a: b}}"#, #"maps.a.key: no map is named "other"; maps are a"#),
        (
            #"a: {key: "${map:a}", exact: {a: b}}"#,
            "maps.a: has a circular reference: a needs a; remove one of these references"
        ),
        (
            #"a: {key: "${host}", exact: some.map}"#,
            "maps.a.exact: must be a mapping of keys and values, or the absolute path of a map file, got some.map"
        ),
        (
            #"a: {key: "${host}", regex: {a: b}, ignore_case: true}"#,
            "maps.a.ignore_case: applies only to 'exact' and 'prefix'; start a regex with (?i) instead"
        ),
        (
            #"a: {key: "${client_ip}", networks: {unix: b}}"#,
            "maps.a.networks.unix: clients of a Unix socket have no address to look up; remove it"
        ),
    ])
    func reportsErrors(map: String, expected: String) {
        let errors = failures(of: Sample.root("maps:", "  " + map))
        #expect(errors.count == 1 && errors[0].hasSuffix(expected), "\(errors)")
    }

    @Test func mapNamesAreValidatedEverywhere() {
        let expected = #"no map is named "x"; define it in the 'maps' section"#
        for yaml in [
            Sample.routes(#"- {request_headers: {set: {x-a: "${map:x}"}}, pool: api}"#),
            Sample.routes(#"- {match: {maps: {x: 1}}, pool: api}"#), Sample.routes(#"- pool: "${map:x}""#),
            Sample.listener(#"rate_limit: {requests: 5, key: "${map:x}"}"#),
            Sample.root(#"log: {access: {to: stdout, format: "${map:x}"}}"#),
        ] {
            let errors = failures(of: yaml)
            #expect(errors.count == 1 && errors[0].hasSuffix(expected), "\(errors)")
        }
    }

    @Test func clientsDoNotChooseAmongAllPools() {
        let errors = failures(of: Sample.routes(#"- pool: "${header:x-pool}""#))
        #expect(errors.count == 1 && errors[0].contains("clients choose any pool"), "\(errors)")
    }

    @Test func aValueThatNamesNoPoolWarns() throws {
        var warnings: [String] = []
        let map = #"maps: {pool: {key: "${host}", exact: {a: api, b: apo, c: ""}, default: "${host}"}}"#
        _ = try Configuration.load(
            yaml: Sample.routes(#"- pool: "${map:pool}""#, #"- {match: {path: /a}, pool: "${map:pool}"}"#) + map,
            file: "apus.yaml",
            checkRegex: { _ in nil },
            warn: { warnings.append($0.description) }
        )
        #expect(warnings.count == 1 && warnings[0].contains(#"maps.pool: no pool is named "apo""#), "\(warnings)")
    }
}
