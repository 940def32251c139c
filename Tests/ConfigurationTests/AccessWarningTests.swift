import Testing

@testable import ApusConfiguration

@Suite("Warnings about access control that can be bypassed") struct AccessWarningTests {
    private func warnings(_ listener: String) throws -> [String] {
        var warnings: [String] = []
        _ = try Configuration.load(
            yaml: "pools: {a: {backends: ['10.0.0.1:80']}}\nlisteners: {web: {address: '0.0.0.0:80', \(listener)}}",
            file: "apus.yaml",
            checkRegex: { _ in nil },
            warn: { warnings.append($0.description) }
        )
        return warnings
    }

    @Test(arguments: [("session: 15m", 1), ("session: 15m, allow: {groups: [dev]}", 0)])
    func aRouteWithItsOwnClientLacksTheListenersAllow(keys: String, count: Int) throws {
        let client = "issuer: 'https://login.test', client_id: a"
        let found = try warnings(
            "openid: {\(client), allow: {groups: [ops]}}, routes: [{openid: {\(client), \(keys)}, pool: a}]"
        )
        #expect(found.count { $0.contains("admits every user") } == count)
    }
}
