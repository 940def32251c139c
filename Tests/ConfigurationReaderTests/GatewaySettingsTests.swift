import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

/// `kubernetes.gateways`.
@Suite struct GatewaySettingsTests {
    private func file(_ gateways: String, beside others: String = "") -> String {
        Sample.minimal + "kubernetes: {listener: web, gateways: \(gateways)}\n\(others)\n"
    }

    @Test func itIsOffUnlessItNamesAService() throws {
        #expect(try load(Sample.minimal + "kubernetes: {listener: web}\n").kubernetes?.gateways == nil)
        #expect(try load(file("{service: apus/apus}")).kubernetes?.gateways == GatewaySettings(service: "apus/apus"))
        let all = "{service: a/b, annotations: {c.test/d: true}, controller: e.test/f, first_port: 30000}"
        let wanted = GatewaySettings(
            service: "a/b",
            serviceAnnotations: ["c.test/d": "true"],
            controllerName: "e.test/f",
            localPortRange: 30_000..<31_000
        )
        #expect(try load(file(all)).kubernetes?.gateways == wanted)
    }

    @Test(arguments: [
        ("{}", "", ".service: required key is missing; the Service that exposes the Apus pods, such as apus/apus"),
        ("{service: a/b, first_port: 65000}", "", ".first_port: must be 1024 to 64536, got 65000"),
        (
            "{service: a/b}", "health: {address: '0.0.0.0:20999'}",
            ": reserves the ports 20000 to 20999 for Gateways, but the node already listens on 20999; choose another 'first_port'"
        ),
    ])
    func mistakesAreExplained(section: String, others: String, error: String) {
        let found = failures(of: file(section, beside: others))
        #expect(found.count == 1 && found[0].hasSuffix(": error: kubernetes.gateways\(error)"), "\(found)")
    }
}
