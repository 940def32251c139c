import Testing

@Suite("nginx directives that apply to a whole listener in Apus") struct NginxListenerDifferenceTests {
    @Test(
        "reports values that differ from the default server's",
        arguments: [
            ("set_real_ip_from 10.0.0.1;", "", ["2 changed set_real_ip_from"]),
            ("", "set_real_ip_from 10.0.0.1; location / { }", ["2 changed set_real_ip_from"]),
            ("location / { real_ip_header X-Forwarded-For; }", "", ["1 changed real_ip_header"]),
            ("keepalive_requests 5;", "keepalive_requests 6;", ["2 changed keepalive_requests"]),
            ("set_real_ip_from 10.0.0.1;", "set_real_ip_from 10.0.0.1;", []),
        ]
    )
    func differences(first: String, second: String, remarks: [String]) throws {
        let imported = try nginx("server { \(first) return 204; }\nserver { server_name b; \(second) return 204; }")
        #expect(imported.remarks == remarks)
    }
}
