import Caching
import NIOCore

/// A request's wait for a fetch, which may run on another event loop.
///
/// Confined to the request's event loop, which makes the unchecked conformance sound.
final class FetchWait: @unchecked Sendable {
    /// How many fetches may end without a response for the request; the first may only reveal its variant.
    private static let maxFruitlessFetches: Int = 2

    let fetch: CacheFetch
    /// The number of the last purge before the request's first wait.
    let lastPurge: UInt64
    /// Nil if the wait has not ended, or has timed out.
    private(set) var outcome: CacheFetch.Outcome?
    /// The request's role in its next lookup.
    private(set) var role: CacheStore.Role
    private var fruitlessFetches: Int
    private let store: CacheStore
    /// When the request becomes a late waiter, unless a fetch's deadline comes first.
    private let deadline: UInt64
    private var request: SuspendedDispatch?
    private var timer: Scheduled<Void>?

    init(for fetch: CacheFetch, after previous: FetchWait?, in store: CacheStore, _ context: FilterContext) {
        let (loop, now): (any EventLoop, UInt64) = (context.worker.eventLoop, context.worker.now)
        (self.fetch, self.store, self.lastPurge) = (fetch, store, previous?.lastPurge ?? store.lastPurge)
        (self.role, self.fruitlessFetches) = (previous?.role ?? .waiter, previous?.fruitlessFetches ?? 0)
        self.deadline = previous?.deadline ?? now + CacheFetch.maxWait
        self.request = context.suspendDispatch()
        let end: UInt64 = max(now, self.role == .lateWaiter ? fetch.deadline : min(self.deadline, fetch.deadline))
        self.timer = loop.scheduleTask(in: .nanoseconds(Int64(end - now))) { self.end(nil) }
        fetch.whenEnded { outcome in loop.execute { self.end(outcome) } }
    }

    func cancel() {
        self.request = nil
        self.timer.take()?.cancel()
    }

    private func end(_ outcome: CacheFetch.Outcome?) {
        guard let request = self.request else { return }
        self.cancel()
        self.outcome = outcome
        switch outcome {
        case nil: self.role = .lateWaiter
        case .unshareable?, .failed?: self.role = .fetcher
        // Only the few fetches that began before the request can end like this.
        case .complete(let entry)? where self.store.isPurged(entry, before: self.lastPurge): break
        case .complete?, .storable?, .notModified?, .abandoned?:
            self.fruitlessFetches += 1
            if self.fruitlessFetches >= Self.maxFruitlessFetches { self.role = .fetcher }
        }
        request.resume()
    }
}
