import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct HealthCheckKeyTests {
    @Test func singleActiveImpliesStrictHealth() throws {
        let pool = try load(Sample.pool("health_check: {}", "single_active: {failback: true}")).pools[0]
        #expect(pool.isStrict == true)
        #expect(pool.singleActive == Pool.SingleActive(failsBack: true))
    }

    @Test(arguments: [
        "protocol: tcp, pool: db", "protocol: udp, pool: db", "pool: db", "routes: [{pools: [{pool: db, weight: 1}]}]",
        "routes: [{pool: web, mirror: {pool: db}}]",
    ])
    func onlyTCPListenersCanUseAQuorum(keys: String) throws {
        let yaml = """
            listeners: {front: {address: "127.0.0.1:80", \(keys)}}
            pools:
              db: {single_active: {quorum: 1}, health_check: {}, backends: ["10.0.0.1:1"]}
              web: {backends: ["10.0.0.1:2"]}
            """
        if keys.contains("tcp") {
            #expect(try load(yaml).pools[0].singleActive?.quorum == 1)
        } else {
            #expect(failures(of: yaml).joined().contains("only TCP listeners support"))
        }
    }

    @Test(arguments: ["true", "{failback: true}", "{quorum: off}"], ["tcp", "udp", "http"])
    func witnessesAreTheDefaultOfTCPPools(setting: String, kind: String) throws {
        let yaml = """
            listeners: {front: {address: "127.0.0.1:80", protocol: \(kind), pool: db}}
            pools: {db: {single_active: \(setting), health_check: {}, backends: ["10.0.0.1:1"]}}
            """
        #expect(try load(yaml).pools[0].singleActive?.usesWitnesses == (kind == "tcp" && !setting.contains("quorum")))
    }

    @Test(arguments: [
        ("strict_health: true", "requires 'health_check'"),
        ("single_active: true, panic_threshold: 50", "uses unhealthy backends"),
        ("single_active: true, strict_health: false", "is always true"),
        ("single_active: {quorum: 0}", "must be 1 to 1024"),
        ("single_active: {quorum: 2}", "quorum: needs other hosts"),
        ("single_active: true, health_check: {drain_statuses: 404}", "cannot be combined with 'drain_statuses'"),
        ("health_check: {type: tcp, drain_statuses: 404}", "applies only to checks of type http"),
        ("health_check: {drain_statuses: 600}", "a status 100 to 599"),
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
