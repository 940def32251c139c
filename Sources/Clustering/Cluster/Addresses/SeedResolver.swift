import Base
import NIOConcurrencyHelpers
import NIOCore

/// Resolves seeds on blocking threads.
///
/// A lookup cannot be cancelled and may outlive the node. Results after ``close()`` are dropped, since the event loop
/// may have shut down.
final class SeedResolver: Sendable {
    /// The DNS resolver function for seeds and the intervals at which it is called.
    struct Options: Sendable {
        /// The normal interval between DNS lookups of the seeds' host names.
        var interval = Duration.seconds(30)
        /// The interval between DNS lookups while a seed has never resolved or this node has not joined the cluster.
        var retryInterval = Duration.seconds(3)
        /// How long a seed must keep failing before it is reported, since other nodes may still be starting.
        var gracePeriod = Duration.seconds(10)
        /// Resolves the seeds' host names, blocking the calling thread.
        var resolve: @Sendable ([ClusterSettings.Seed]) -> SeedAddressTable.LookupResult = {
            SeedAddressTable.lookUp($0)
        }
    }

    private struct State {
        var isClosed = false
        var lastID = 0
        /// The promises of lookups in progress.
        var pendingLookups: [Int: EventLoopPromise<SeedAddressTable.LookupResult>] = [:]
    }

    /// The threads that wait for the resolver, which may take half a minute for each name.
    private let queue: BlockingQueue = BlockingQueue(maxThreads: 4)

    private let settings: Options
    private let eventLoop: any EventLoop
    private let state = NIOLockedValueBox(State())

    /// Creates a resolver that delivers its results on `eventLoop`.
    init(eventLoop: any EventLoop, settings: Options) {
        self.eventLoop = eventLoop
        self.settings = settings
    }

    /// Resolves the seeds.
    ///
    /// Fails with a ``ClusterError`` after ``close()``.
    func lookUp(_ seeds: [ClusterSettings.Seed]) -> EventLoopFuture<SeedAddressTable.LookupResult> {
        let promise = self.eventLoop.makePromise(of: SeedAddressTable.LookupResult.self)
        let id: Int? = self.state.withLockedValue { state in
            guard !state.isClosed else { return nil }
            state.lastID += 1
            state.pendingLookups[state.lastID] = promise
            return state.lastID
        }
        guard let id else {
            promise.fail(ClusterError.stopped)
            return promise.futureResult
        }
        let resolve = self.settings.resolve
        self.queue.run({ resolve(seeds) }, completion: { self.completeLookup(id, $0) })
        return promise.futureResult
    }

    /// Fails all lookups in progress; to be called on the event loop.
    func close() {
        self.eventLoop.assertInEventLoop()
        let pendingLookups = self.state.withLockedValue { state in
            state.isClosed = true
            defer { state.pendingLookups = [:] }
            return state.pendingLookups
        }
        for promise in pendingLookups.values { promise.fail(ClusterError.stopped) }
    }

    /// Delivers a DNS lookup's result, unless the resolver is closed.
    ///
    /// The lock is held throughout, so that delivery cannot race with ``close()``.
    private func completeLookup(_ id: Int, _ result: Result<SeedAddressTable.LookupResult, any Error>) {
        self.state.withLockedValue { $0.pendingLookups.removeValue(forKey: id)?.completeWith(result) }
    }
}
