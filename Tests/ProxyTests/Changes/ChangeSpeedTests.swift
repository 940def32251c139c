import Base
import Glibc
import Gossip
import Logging
import NIOCore
import NIOPosix
import Statistics
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Proxy

/// Prints the cost of replacing pools' backends.
///
/// Timings depend on the host, so nothing is asserted.
///
/// Only an isolated release run is meaningful: `swift test -c release -Xswiftc -enable-testing --filter ChangeSpeed`.
@Suite(.sockets, .serialized) struct ChangeSpeedTests {
    #if DEBUG
    private static let batches = 1
    private static let poolCount = 25
    #else
    private static let batches = 400
    private static let poolCount = 100
    #endif
    private static let backendCount = 100
    /// Pools that change at a time: 100 a second in batches four times a second.
    private static let batchSize = 25

    /// Returns a pool's backends, one of which changes with each generation.
    private static func backends(_ pool: Int, generation: Int) -> [Pool.Backend] {
        (0..<Self.backendCount).map { number in
            let host = number == generation % Self.backendCount ? generation % 200 : 200
            let address = Endpoint.ip("10.\(pool).\(host).\(number)", port: 80)
            return Sample.backend(address.text, address)
        }
    }

    @Test(arguments: Pool.Algorithm.allCases, [false, true])
    func changes(algorithm: Pool.Algorithm, isClustered: Bool) async throws {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            pools: {main: {backends: ["127.0.0.1:9"], algorithm: \(algorithm.rawValue)}}
            \(isClustered ? "cluster: {address: \"127.0.0.1:0\", insecure: true}" : "")
            """
        var configuration = try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil }
        let pools = (0..<Self.poolCount).map { number in
            var pool = configuration.pools[0]
            pool.name = "pool-\(number)"
            pool.backends = Self.backends(number, generation: 0)
            return pool
        }
        configuration.pools = ChunkedList(pools)
        let server = try ProxyServer(
            configuration: configuration,
            nodeName: "a",
            workerFactory: .dedicatedThreads(count: 4),
            controlLoop: MultiThreadedEventLoopGroup.singleton.next(),
            logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() },
            seed: 1
        )
        await server.start()
        var spent = 0.0
        for batch in 1...Self.batches {
            let pools = (0..<Self.batchSize).map { number in
                var pool = configuration.pools[(batch * Self.batchSize + number) % Self.poolCount]
                pool.backends = Self.backends((batch * Self.batchSize + number) % Self.poolCount, generation: batch)
                return pool
            }
            let start = Self.processorSeconds
            await server.updateBackends(pools)
            spent += Self.processorSeconds - start
        }
        let microseconds = Int(spent * 1e6 / Double(Self.batches * Self.batchSize))
        print("\(algorithm.rawValue)\(isClustered ? " in a cluster" : ""): \(microseconds) us of a core for a change")
        let report = await server.report()
        #expect(report.pools.allSatisfy { $0.backends.count == Self.backendCount })
        await server.shutdown()
    }

    private static var processorSeconds: Double {
        var time = timespec()
        clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time)
        return Double(time.tv_sec) + Double(time.tv_nsec) * 1e-9
    }
}
