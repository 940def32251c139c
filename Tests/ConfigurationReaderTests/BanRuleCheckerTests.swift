import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct BanRuleCheckerTests {
    private static let auth = "basic_auth: {users: {ann: '{PLAIN}x'}, user_header: X-User}, "

    @Test(arguments: [
        (auth, "", []), (auth, ", key: {header: x-other}", []), (auth, ", key: {header: x-user}", ["key"]),
        (auth, ", key: '${host} ${header:x-user}'", ["key"]), (auth, ", key: '${map:plan}'", ["key"]),
        ("", "", ["counts"]),
    ])
    func ruleThatSeesNoFailedLogin(auth: String, key: String, reported: [String]) throws {
        let rule = "\(auth)ban: {counts: failed_logins\(key)}, pool: a"
        for keys in [rule, "routes: [{\(rule)}]"] {
            let yaml = """
                listeners: {web: {address: "127.0.0.1:80", \(keys)}}
                pools: {a: {backends: ["10.0.0.1:80"]}}
                maps: {plan: {key: '${header:x-user}', exact: {ann: gold}}}
                """
            var found: [String] = []
            _ = try FakeHost(files: ["a.yaml": yaml]).load("a.yaml") {
                if $0.message.contains("never counted") {
                    found += $0.keyPath.split(separator: ".").suffix(1).map(String.init)
                }
            }
            #expect(found == reported)
        }
    }
}
