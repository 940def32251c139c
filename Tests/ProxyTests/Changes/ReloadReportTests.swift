import NIOConcurrencyHelpers
import Statistics
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Proxy

@Suite(.sockets) struct ReloadReportTests {
    @Test func a_report_lists_a_pool_as_soon_as_one_loop_serves_it() throws {
        let harness = try ProxyHarness(ProxyHarness.configuration(""), workers: 8)
        defer { harness.end() }
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: new}}
            pools: {new: {backends: ["192.0.2.9:1"]}}
            """
        let reload = harness.beginReload(try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil })
        while reload.isInProgress, harness.pool.settings.name != "new" { harness.resumeTasks() }
        #expect(harness.server.workers[7].pools[0].settings.name == "main")
        let (server, names) = (harness.server, NIOLockedValueBox<[String]?>(nil))
        Task(executorPreference: harness.executor) {
            let report = await server.report()
            names.withLockedValue { $0 = report.pools.map(\.name) }
        }
        while reload.isInProgress || names.withLockedValue({ $0 == nil }) { harness.resumeTasks() }
        #expect(names.withLockedValue { $0 } == ["new"])
    }
}
