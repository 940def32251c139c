import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct IPBlocklistSourceTests {
    @Test(arguments: [
        ("", ""), ("/stream", "/stream?startup=true"), ("/stream?a=b&startup=false", "/stream?startup=true&a=b"),
    ])
    func crowdSecStreamsAreRequestedInFull(written: String, requested: String) throws {
        let base = "http://crowdsec.test/v1/decisions"
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:80", ban: {lists: ["\(base + written)"]}, routes: [{respond: {body: ok}}]}
            """
        let configuration = try Configuration.load(bytes: Array(yaml.utf8), file: "apus.yaml") { _ in nil }
        #expect(configuration.listeners.flatMap(\.banRules).flatMap(\.blocklists).map(\.location) == [base + requested])
    }
}
