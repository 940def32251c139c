import Testing

@testable import ApusConfiguration

@Suite("Upgrade steps") struct UpgradeStepTests {
    private static let keys: String = "jwks_file: /k, audience: a"
    private static let client: String = "issuer: 'https://login.test', client_id: a"
    private static let restricted: String = "openid: {\(client), allow: {groups: ops}}"
    private static let otherClient: String = "issuer: 'https://other.test', client_id: a, path: /other"

    private func steps(_ listener: String, isUpgrading: Bool = true) throws -> [String] {
        var host = LocalMachineInfo()
        host.isUpgrading = isUpgrading
        return try Configuration.load(
            yaml: "pools: {a: {backends: ['10.0.0.1:80']}}\nlisteners: {web: {address: '127.0.0.1:80', \(listener)}}",
            file: "apus.yaml",
            host: host,
            checkRegex: { _ in nil }
        ).upgradeSteps.map { String($0.keyPath.trimmingPrefix("listeners.web.")) }
    }

    @Test(arguments: [
        ("", ["jwt"]), ("audience: a", []), ("any_audience: true", []), ("any_audience: false", []),
    ])
    func jwtNeedsAnAudience(keys: String, expected: [String]) throws {
        let listener = "jwt: {jwks_file: /k, \(keys)}, pool: a"
        #expect(try steps(listener) == expected)
        #expect(try steps(listener, isUpgrading: false) == [])
    }

    @Test(
        arguments: [
            ("openid: {\(client), session: 1h}", "openid"), ("jwt: {\(keys)}", "jwt"),
            ("jwt: {\(keys), issuer: 'https://login.test'}", "jwt"),
            ("openid: {\(client)}, jwt: {\(keys)}", "openid"), ("openid: {\(otherClient)}, jwt: {\(keys)}", "jwt"),
            ("openid: {\(client), allow: {groups: dev}}", nil), ("openid: {\(client), allow: off}", nil),
            ("openid: {\(otherClient)}", nil), ("jwt: {\(keys), issuer: other}", nil), ("jwt: off", nil),
            ("openid: off, jwt: {\(keys)}", nil), ("openid: {}, jwt: {\(keys)}", nil), ("request_id: true", nil),
        ] as [(String, String?)]
    )
    func aRouteThatNowInheritsAllow(route: String, key: String?) throws {
        let routes = "routes: [{\(route), pool: a}]"
        #expect(try steps("\(Self.restricted), \(routes)") == key.map { ["routes[0].\($0)"] } ?? [])
        #expect(try steps("openid: {\(Self.client)}, \(routes)") == [])
    }
}
