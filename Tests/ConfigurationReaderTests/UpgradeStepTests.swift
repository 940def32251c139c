import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite("Upgrade steps") struct UpgradeStepTests {
    @Test("a step is listed with its location, and only during an upgrade", arguments: [true, false])
    func listed(isUpgrading: Bool) {
        var host = LocalMachineInfo()
        host.isUpgrading = isUpgrading
        let report = ValidationReport(file: "apus.yaml", host: host)
        let location = SourceLocation(line: 4, column: 3, fileIndex: report.addSourceFile(named: "site.yaml"))
        let field = ConfigurationValue(value: .plain("off"), location: location, keyPath: "admin", report: report)

        field.reportUpgradeStep("set a token")

        let expected = isUpgrading ? ["site.yaml:4:3: warning: admin: set a token"] : []
        #expect(report.upgradeSteps.map(\.description) == expected)
        #expect(report.finalizeErrors() == nil)
    }
}
