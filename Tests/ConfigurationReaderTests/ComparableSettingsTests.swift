import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct ComparableSettingsTests {
    private func entries(_ yaml: String) throws -> [ComparableSettings.Entry] { try settings(yaml).entries }

    private func settings(_ yaml: String, secret: String = "hunter2") throws -> ComparableSettings {
        try FakeHost(files: ["a.yaml": yaml, "/secret": secret], variables: ["SECRET": secret]).load("a.yaml")
            .comparableSettings
    }

    @Test func notation_is_no_difference() throws {
        let block = """
            # A comment.
            x-check: &check {interval: 60s, path: /health}
            pools:
              b: {backends: "10.0.0.3:80"}
              a:
                health_check: *check
                critical: yes
                backends:
                  - {address: "10.0.0.2:80", weight: 1}
                  - 10.0.0.1:80
            listeners:
              web:
                limits: {body_size: 1024KiB}
                accept_proxy: 10.0.0.0/8
                rate_limit: {requests: 5, per: 1s}
                routes: [{pool: a, request_headers: {set: {x-b: "2", x-a: "1"}}}]
                address: 0.0.0.0:80
            """
        let flow = """
            listeners: {web: {address: "0.0.0.0:80", accept_proxy: ["10.0.0.0/8"], limits: {body_size: 1MiB},
              rate_limit: [{per: 1s, requests: 5}], routes: [{request_headers: {set: {x-a: 1, x-b: 2}}, pool: "a"}]}}
            pools: {a: {backends: ["10.0.0.1:80", "10.0.0.2:80"], critical: true,
              health_check: {path: /health, interval: 1m}}, b: {backends: ["10.0.0.3:80"]}}
            """
        #expect(try entries(block) == entries(flow))
        #expect(try entries(block).contains { $0.key == "health_check.interval" && $0.value == "1m" })
    }

    @Test func a_nodes_own_name_addresses_and_local_limits_are_no_difference() throws {
        func file(_ n: Int) -> String {
            """
            node: {name: lb-\(n), host: host-\(n), zone: z\(n)}
            admin: {address: "10.0.0.\(n):9901"}
            health: {address: "10.0.0.\(n):9902"}
            listeners: {web: {address: "10.0.0.\(n):8\(n)", via: lb-\(n), pool: a}}
            pools:
              a: {backends: ["10.0.1.1:80"], source_addresses: [10.0.0.\(n)]}
              b:
                max_connections: \(n)
                backends:
                  - {address: "127.0.0.1:8000", max_connections: \(n)}
                  - {address: "[::1]:8000", max_connections: \(n)}
                  - {address: "localhost:8001", max_connections: \(n)}
                  - {address: "unix:/run/app.sock", max_connections: \(n)}
            """
        }
        #expect(try entries(file(1)) == entries(file(2)))
    }

    @Test(arguments: [
        (Sample.pool("algorithm: random"), Sample.minimal),
        (Sample.pool("max_connections: 1"), Sample.pool("max_connections: 2")),
        (Sample.pool("health_check: {}"), Sample.minimal),
        (Sample.listener("accept_proxy: 10.0.0.0/8"), Sample.listener("accept_proxy: 10.0.0.0/9")),
        (Sample.root("drain: {deadline: 1s}"), Sample.root("drain: {deadline: 2s}")),
        (Sample.routes("- respond: {body: 'yes'}"), Sample.routes("- respond: {body: 'on'}")),
        (Sample.backends("backends: [{address: '10.0.0.1:8000', max_connections: 5}]"), Sample.minimal),
        (Sample.backends("backends: [{srv: _a._tcp.example}]"), Sample.backends("backends: [{srv: _b._tcp.example}]")),
        (
            Sample.backends("single_active: true", "health_check: {}", "backends: [a.example:1, b.example:1]"),
            Sample.backends("single_active: true", "health_check: {}", "backends: [b.example:1, a.example:1]")
        ),
        (
            Sample.root("maps: {m: {key: '${host}', regex: {a: x, b: y}}}"),
            Sample.root("maps: {m: {key: '${host}', regex: {b: y, a: x}}}")
        ),
    ])
    func settings_are_a_difference(one: String, other: String) throws { #expect(try entries(one) != entries(other)) }

    @Test(arguments: [
        Sample.routes("- {pool: api, request_headers: {set: {x-a: 'b ${env:SECRET}'}}}"),
        Sample.routes("- {pool: api, match: {path: '/${env:SECRET}'}}"),
        Sample.routes("- respond: {body: '${file:/secret}'}"),
        Sample.routes("- {pool: api, request_headers: {set: {Authorization: Bearer LITERAL}}}"),
        Sample.routes("- {pool: api, match: {headers: {x-api-key: {exact: LITERAL}}}}"),
        Sample.pool("health_check: {type: tcp, steps: [{send: AUTH LITERAL}, {expect: OK}]}"),
        Sample.backends("backends: [{url: 'https://a.example/list?token=LITERAL'}]"),
        Sample.backends("backends: [{url: 'https://a.example/list?token=LITERAL&to=a@LITERAL'}]"),
        Sample.root("traces: {to: 'https://a.example', headers: {api-key: LITERAL}}"),
        Sample.pool("fastcgi: {root: /srv, params: {DSN: '${env:SECRET}'}}"),
        Sample.pool("fastcgi: {root: /srv, params: {DB_PASSWORD: LITERAL}}"),
    ])
    func secrets_are_kept_apart_from_the_entries(yaml: String) throws {
        let (one, other) = try (
            settings(yaml.replacing("LITERAL", with: "first"), secret: "first"),
            settings(yaml.replacing("LITERAL", with: "second"), secret: "second")
        )
        #expect(one.entries == other.entries && one.entries.contains { $0.value.contains("(hidden)") })
        #expect(one.secretValues != other.secretValues)
        #expect(one.secretValues.keys.allSatisfy { one.entries[$0 - 1].value.contains("(hidden)") })
    }

    @Test func the_source_of_a_secret_is_no_difference() throws {
        let values = try ["hunter2", "${env:SECRET}", "${file:/secret}"].map {
            try settings(Sample.routes("- {pool: api, request_headers: {set: {Authorization: 'Bearer \($0)'}}}"))
                .secretValues
        }
        #expect(values[0].count == 1 && values[0] == values[1] && values[0] == values[2])
    }

    @Test(arguments: [
        Sample.routes("- {pool: api, request_headers: {set: {x-a: private}}}"),
        Sample.routes("- {pool: api, request_headers: {set: {private: '${env:SECRET}'}}}"),
        Sample.root("maps: {m: {key: '${host}', exact: {private: a}}}"),
        Sample.pool("fastcgi: {root: /srv, params: {DSN: private}}"),
        Sample.backends("backends: [{url: 'https://a.example/private?passing'}]"),
    ])
    func other_free_text_is_confidential(yaml: String) throws {
        #expect(try entries(yaml).filter { ($0.key + $0.value).contains("private") }.map(\.isConfidential) == [true])
    }
}
