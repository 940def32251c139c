import Testing

@testable import ApusConfiguration

@Suite struct HealthCheckKeyTests {
    @Test func singleActiveImpliesStrictHealth() throws {
        let pool = try load(Sample.pool("health_check: {}", "single_active: {failback: true}")).pools[0]
        #expect(pool.isStrict == true)
        #expect(pool.singleActive == Pool.SingleActive(failsBack: true))
    }

    @Test(arguments: [
        ("strict_health: true", "requires 'health_check'"),
        ("single_active: true, panic_threshold: 50", "uses unhealthy backends"),
        ("single_active: true, strict_health: false", "is always true"),
        ("health_check: {type: postgresql}", "user: required key is missing"),
        ("health_check: {type: udp, send: a, tls: {}}", "does not apply to checks of type udp"),
        ("health_check: {type: tcp, expect: a, steps: [{send: a}]}", "cannot be combined"),
        ("health_check: {type: tcp, steps: [AUTH hunter2]}", "exactly one of"),
        ("backends: [{address: 'a:1', check_address: 'b:1'}]", "must be an IP address"),
        ("backends: [{address: 'unix:/a', check_port: 1}]", "does not apply to a Unix socket"),
    ])
    func invalidSettingsAreRejected(keys: String, message: String) {
        let errors = failures(of: "pools: {api: {\(keys)}}").joined()
        #expect(errors.contains(message))
        #expect(!errors.contains("hunter2"))
    }

    @Test(arguments: [
        "backends.check_port", "backends.check_address", "health_check.tls.ca", "health_check.tls.certificate",
        "health_check.tls.key",
    ])
    func tenantsCannotNameCheckAddressesOrFiles(key: String) {
        #expect(!AllowedConfigurationKeys.forTenants.contains("pools.\(key)"))
        #expect(AllowedConfigurationKeys.forRollouts.contains("pools.\(key)"))
    }
}
