import Dispatch
import Logging
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Proxy

/// The liveness check behind the systemd watchdog.
@Suite(.sockets, .timeLimit(.minutes(3))) struct HeartbeatTests {
    @Test func node_is_alive_only_if_the_control_loop_responds() async throws {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            pools: {main: {backends: ["127.0.0.1:9"]}}
            """
        let control = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let server = try ProxyServer(
            configuration: try Configuration.load(yaml: yaml, file: "") { _ in nil },
            nodeName: "lb-1",
            workerFactory: .dedicatedThreads(count: 2),
            controlLoop: control.next(),
            logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() },
            seed: 1
        )
        #expect(await server.pingAllEventLoops())
        let latch = DispatchSemaphore(value: 0)
        let isReleased = NIOLockedValueBox(false)
        control.next().execute { latch.wait() }
        let response = Task { (await server.pingAllEventLoops(), isReleased.withLockedValue { $0 }) }
        // The data plane loops keep responding meanwhile.
        for _ in 0..<100 { #expect(await server.pingWorkers()) }
        isReleased.withLockedValue { $0 = true }
        latch.signal()
        #expect(await response.value == (true, true))
        await server.shutdown()
        try await control.shutdownGracefully()
    }
}
