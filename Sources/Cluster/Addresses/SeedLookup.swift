import NIOConcurrencyHelpers
import NIOCore
import NIOPosix

/// Resolves seeds on blocking threads.
///
/// A lookup cannot be cancelled and may outlive the node. Results after ``close()`` are dropped, since the event loop
/// may have shut down.
final class SeedLookup: Sendable {
    /// The lookup function and its timing.
    struct Intervals: Sendable {
        /// The normal interval between lookups.
        var interval = Duration.seconds(30)
        /// The interval while a seed has never resolved or the node has not joined.
        var eagerInterval = Duration.seconds(3)
        /// How long a seed must keep failing before it is reported, since other nodes may still be starting.
        var gracePeriod = Duration.seconds(10)
        /// Performs the lookup; blocks.
        var resolve: @Sendable ([ClusterSettings.Seed]) -> SeedTable.LookupResult = { SeedTable.lookUp($0) }
    }

    private struct State {
        var isClosed = false
        var lastID = 0
        /// The promises of lookups in progress.
        var waiting: [Int: EventLoopPromise<SeedTable.LookupResult>] = [:]
    }

    /// The threads that wait for the resolver, which may take half a minute for each name.
    ///
    /// They are separate from `NIOThreadPool.singleton`, whose threads other work needs.
    private static let resolvers = {
        let threads = NIOThreadPool(numberOfThreads: 4)
        threads.start()
        return threads
    }()

    private let settings: Intervals
    private let eventLoop: any EventLoop
    private let state = NIOLockedValueBox(State())

    /// Creates a resolver that delivers its results on `eventLoop`.
    init(eventLoop: any EventLoop, settings: Intervals) {
        self.eventLoop = eventLoop
        self.settings = settings
    }

    /// Resolves the seeds.
    ///
    /// Fails with a ``ClusterError`` after ``close()``.
    func look(up seeds: [ClusterSettings.Seed]) -> EventLoopFuture<SeedTable.LookupResult> {
        let promise = self.eventLoop.makePromise(of: SeedTable.LookupResult.self)
        let id: Int? = self.state.withLockedValue { state in
            guard !state.isClosed else { return nil }
            state.lastID += 1
            state.waiting[state.lastID] = promise
            return state.lastID
        }
        guard let id else {
            promise.fail(ClusterError.ended)
            return promise.futureResult
        }
        let resolve = self.settings.resolve
        Self.resolvers.submit { poolState in
            guard case .active = poolState else { return self.end(id, .failure(ClusterError.ended)) }
            self.end(id, .success(resolve(seeds)))
        }
        return promise.futureResult
    }

    /// Fails all lookups in progress; to be called on the event loop.
    func close() {
        self.eventLoop.assertInEventLoop()
        let waiting = self.state.withLockedValue { state in
            state.isClosed = true
            defer { state.waiting = [:] }
            return state.waiting
        }
        for promise in waiting.values { promise.fail(ClusterError.ended) }
    }

    /// Completes the promise while it holds the lock, so that this happens before ``close()`` or not at all.
    private func end(_ id: Int, _ result: Result<SeedTable.LookupResult, any Error>) {
        self.state.withLockedValue { $0.waiting.removeValue(forKey: id)?.completeWith(result) }
    }
}
