import TestSupport
import TestTraits
import Testing

@testable import Backends

@Suite(.sockets) struct PoolPolicyTests {
    @Test(arguments: [
        ("algorithm: round_robin", "ejects failures zones standby"),
        ("algorithm: random, passive_health: off", "zones peers standby"),
        ("algorithm: maglev", "ejects standby"),
        ("algorithm: maglev, hash_balance_factor: 125", "ejects peers standby"),
        ("algorithm: least_connections, strict_health: true", "zones peers"),
        ("algorithm: least_time, strict_health: true", "failures times zones peers"),
    ])
    func the_settings_resolve_to_these_rules(keys: String, expected: String) throws {
        let policy = try Sample.supervisor("backends: ['127.0.0.1:1'], health_check: {path: /}, \(keys)").policy
        let rules: KeyValuePairs = [
            "ejects": policy.ejects, "failures": policy.weighsFailures, "times": policy.weighsTimes,
            "zones": policy.usesZones, "peers": policy.usesPeerCounts, "standby": policy.retriesOnStandby,
        ]
        #expect(rules.filter(\.value).map(\.key).joined(separator: " ") == expected)
    }
}
