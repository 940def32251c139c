import NIOCore
import NIOPosix
import Testing

@testable import Demo

@Suite("The demo's load generator")
struct LoadGeneratorEngineTests {
    @Test("a stop immediately after the start does not cancel the first request")
    func immediateStop() async throws {
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let node = try await ServerBootstrap(group: loop)
            .childChannelInitializer { $0.close() }
            .bind(host: "127.0.0.1", port: 0).get()
        defer { node.close(promise: nil) }
        let port = try #require(node.localAddress?.port)
        let hasRequestInFlight = try await loop.submit {
            let engine = LoadGeneratorEngine(shares: [100], loop: loop)
            _ = engine.execute(.ports([port]))
            _ = engine.execute(.rate(200))
            return !engine.execute(.end).isIdle
        }.get()
        #expect(hasRequestInFlight)
    }
}
