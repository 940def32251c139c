import TestSupport
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct AllowedConfigurationKeysTests {
    @Test("every allowed key exists")
    func allowedKeysExist() {
        let known = TopLevelKeys.all.map(\.name)
        #expect(AllowedConfigurationKeys.forControllerConfigMap.subtracting(known) == [])
    }

    @Test("rollouts and tenants cannot control the host")
    func openSections() {
        #expect(AllowedConfigurationKeys.forTenants.filter { !$0.contains(".") }.sorted() == ["listeners", "pools"])
        #expect(
            AllowedConfigurationKeys.forRollouts.filter { !$0.contains(".") }.sorted() == [
                "certificates", "drain", "include", "listeners", "maps", "pools", "resolver", "traces",
            ]
        )
        #expect(!AllowedConfigurationKeys.forRollouts.contains { $0.hasPrefix("certificates.dns") })
    }

    @Test("a key that the parser learns is closed to tenants until it is listed")
    func newKeyIsClosed() throws {
        let report = ValidationReport(forFragment: "container a")
        let tree = try #require(YAMLReader.makeTree(of: "{algorithm: maglev, plugin: a}", report: report))
        let pool = ConfigurationValue(
            value: tree.value,
            location: tree.location,
            keyPath: "",
            report: report,
            schemaPath: "pools"
        )
        _ = ConfigurationSection(pool, keys: ["algorithm", "plugin"])
        #expect(report.errors.map(\.keyPath) == ["plugin"])
    }

    @Test(
        "a rollout can use all released keys of its sections",
        arguments: [
            "web", "layer4", "acme", "added", "databases", "queues", "caches", "conditions", "scripts", "downloads",
        ]
    )
    func releasedKeysStayOpen(name: String) throws {
        let yaml = try Release.previous.text(of: "configurations/\(name).yaml")
        let report = ValidationReport(file: name)
        report.beginRolloutFiles(
            RolloutConfigurationFiles(
                mainFileName: name,
                localPathsByRelativePath: [:],
                includedFilesByPattern: [:],
                allowedDirectories: ["/etc"]
            )
        )
        let tree = try #require(
            YAMLReader.makeTree(of: yaml, report: report, fileIndex: report.addSourceFile(named: name))
        )
        _ = Configuration.read(
            ConfigurationValue(value: tree.value, location: tree.location, keyPath: "", report: report)
        )
        let rejected = report.errors.filter { $0.message.hasPrefix("allowed only") }.map(\.keyPath)
        #expect(rejected.filter { $0.contains(".") && $0 != "certificates.dns" } == [])
    }
}
