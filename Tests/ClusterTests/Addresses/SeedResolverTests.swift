import Base
import Dispatch
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix
import TestTraits
import Testing

@testable import Cluster

@Suite("Seed lookup", .gossip, .timeLimit(.minutes(3)))
struct SeedResolverTests {
    private let seeds = [ClusterSettings.Seed(host: "a", port: 1)]

    private func lookup(
        _ loop: any EventLoop,
        _ find: @escaping @Sendable ([ClusterSettings.Seed]) -> SeedAddressTable.LookupResult
    ) -> SeedResolver {
        var settings = SeedResolver.Options()
        settings.resolve = find
        return SeedResolver(eventLoop: loop, settings: settings)
    }

    @Test("results are delivered on the event loop")
    func finds() async throws {
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let lookup = self.lookup(loop) { seeds in
            .init(addresses: seeds.map { .failure(.init(message: $0.host)) }, hostAddresses: [])
        }
        let reason = try await lookup.lookUp(self.seeds).map { findings -> String in
            loop.assertInEventLoop()
            if case .failure(let failure) = findings.addresses[0] { return failure.message }
            return ""
        }.get()
        #expect(reason == "a")
        try await loop.submit { lookup.close() }.get()
    }

    @Test("a lookup that outlives the node is discarded")
    func outlives() async throws {
        // Scheduling on a stopped event loop crashes in NIO's strict mode and logs an error otherwise.
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let loop = group.next()
        let latch = DispatchSemaphore(value: 0)
        let isFound = Watched(false)
        let lookup = self.lookup(loop) { _ in
            latch.wait()
            defer { isFound.change { $0 = true } }
            return .init(addresses: [], hostAddresses: [])
        }
        let found = lookup.lookUp(self.seeds)
        let isEnded = Watched(false)
        found.whenFailure { _ in isEnded.change { $0 = true } }
        try await loop.submit { lookup.close() }.get()
        try await isEnded.until { $0 }
        await #expect(throws: ClusterError.self) { _ = try await lookup.lookUp(self.seeds).get() }
        try await group.shutdownGracefully()
        latch.signal()
        try await isFound.until { $0 }
    }

    @Test("hung lookups do not block saving overrides")
    func others() async throws {
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let latch = DispatchSemaphore(value: 0)
        let lookup = self.lookup(loop) { _ in
            latch.wait()
            return .init(addresses: [], hostAddresses: [])
        }
        // Enough lookups to occupy all threads of either pool.
        let count = 64
        let hanging = (0..<count).map { _ in lookup.lookUp(self.seeds) }
        try await BlockingQueue.stateDirectory.run {}
        for _ in hanging { latch.signal() }
        for found in hanging { _ = try await found.get() }
        try await loop.submit { lookup.close() }.get()
    }
}
