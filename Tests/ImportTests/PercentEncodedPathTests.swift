import Testing

@testable import Import

@Suite("Imported paths that need percent-encoding") struct PercentEncodedPathTests {
    @Test(arguments: [
        ("location /é/ { return 204; location ~ txt$ { deny all; } }", "(?=/é(?:/|$))"),
        ("location '/a b/' { return 204; location ~ txt$ { deny all; } }", "(?=/a b(?:/|$))"),
        ("location /é/ { proxy_pass http://10.0.0.1/new/; }", "path_prefix: /new}"),
    ])
    func translated(locations: String, expected: String) throws {
        let imported = try nginx("server { listen 80; \(locations) }")
        #expect(imported.yaml.contains(expected))
        #expect(imported.remarks == [])
    }

    @Test(arguments: [
        ("path_sub /my%20docs", "/my docs.*", 0), ("path_beg /my%20docs", "/my%20docs", 0),
        ("path_sub %2F", ".*%2F.*", 2),
    ])
    func haproxyDenyRule(condition: String, regex: String, remarkCount: Int) throws {
        let imported = try site("http-request deny if { \(condition) }", backend: "server a 10.0.0.1:80")
        #expect(imported.yaml.contains(regex))
        #expect(imported.remarks.count == remarkCount)
    }

    @Test func escapeInLocationIsReported() throws {
        let imported = try nginx("server { listen 80; location /a%20b/ { return 204; } }")
        #expect(imported.remarks == ["1 changed location /a%20b/"])
    }
}
