import Caching
import HTTPWire
import NIOCore
import Routing
import Statistics

/// One request on a caching route: finds its response, waits for another request's fetch, or starts a ``CacheFill``.
final class CacheLookup: FilterState {
    /// How often a request waits: for the first response, and then for its own variant.
    private static let maxWaits: Int = 2

    var filter: CacheFilter?
    // The buffers are reused, and written again before each use.
    private(set) var key: [UInt8] = []
    private var url: RequestURL = RequestURL()
    private var traits: RequestRules.Traits = RequestRules.Traits()
    /// The current or the last wait.
    private var wait: FetchWait?
    private var fill: CacheFill?

    override func onUpstreamRequest(_ head: inout ByteBuffer, original request: RequestView, _ context: FilterContext) {
        guard let filter = self.filter else { return }
        self.key.removeAll(keepingCapacity: true)
        self.url.read(request)
        self.url.append(to: &self.key, request)
        head.withUnsafeReadableBytes { head in
            do throws(CacheDetail) {
                self.traits = try filter.appendKey(to: &self.key, head: head, request, context)
                context.interceptDispatch(with: self)
            } catch {
                context.logFields = FilterLogFields(cacheResult: .bypass, cacheDetail: error)
            }
        }
    }

    override func onDispatch(_ context: FilterContext) -> DispatchResult {
        guard let filter = self.filter, let request = context.upstreamHead else { return .forward }
        let (store, now): (CacheStore, UInt64) = (filter.store, context.worker.now)
        let lookup: CacheStore.Lookup = request.withUnsafeReadableBytes { head in
            if let wait = self.wait, case .complete(let entry)? = wait.outcome,
                store.mayShare(entry, of: wait.fetch, with: head, lastPurge: wait.lastPurge)
            {
                return .fresh(entry)
            }
            let key: CacheKey = CacheKey(route: filter.identity.number, bytes: self.key)
            return store.lookUp(key, request: head, as: self.role(context), now: now)
        }
        let responder: CacheResponder = CacheResponder(request: request, traits: self.traits)
        switch lookup {
        case .fresh(let entry):
            return .supply(responder.respond(with: entry, as: self.wait == nil ? .hit : .collapsed, context))
        case .stale(let entry, let refresh, let hidesFailure):
            if let refresh { CacheFill(refresh, for: responder, url: self.url, filter: filter).refresh(context) }
            if hidesFailure { context.pool?.current.metrics.hiddenFailures &+= 1 }
            return .supply(responder.respond(with: entry, as: .stale, context))
        case .wait(let fetch):
            context.logFields.cacheResult = .collapsed
            self.wait = FetchWait(for: fetch, after: self.wait, lastPurge: store.lastPurge, context)
            return .suspended
        case .fetch(let fetch):
            context.logFields.cacheResult = .miss
            self.fill = CacheFill(fetch, for: responder, url: self.url, filter: filter)
            self.fill?.observe(context)
            return .forward
        }
    }

    private func role(_ context: FilterContext) -> CacheStore.Role {
        guard context.method == .get, !self.traits.isRestricted, !self.traits.wantsStream else { return .passer }
        // The response is probably private, and then only the client's own validators can save its transfer.
        guard !self.traits.hasCredentials || !self.traits.hasValidators else { return .passer }
        guard let wait = self.wait else { return .waiter }
        return switch wait.outcome {
        case .complete?, .abandoned?: wait.count < Self.maxWaits ? .waiter : .fetcher
        case .unshareable?, .failed?, nil: .fetcher
        }
    }

    /// Adds `Cache-Status` (RFC 9211) to a backend's response; ``CacheResponder`` does so for stored ones.
    override func onResponse(_ head: UnsafeRawBufferPointer, body: ResponseBodyStream?, _ context: FilterContext)
        -> [UInt8]?
    {
        let fields: FilterLogFields = context.logFields
        guard let result = fields.cacheResult, result == .miss || result == .bypass, body != nil,
            self.filter?.addsStatus == true
        else { return nil }
        let detail: String = fields.cacheDetail.map { "; detail=\($0.rawValue)" } ?? ""
        var changed: [UInt8] = Array(UnsafeRawBufferPointer(rebasing: head.dropLast(2)))
        changed += "Cache-Status: apus; fwd=\(result.rawValue)\(detail)\r\n\r\n".utf8
        return changed
    }

    override func onComplete(_ completed: CompletedRequest, _ context: FilterContext) {
        if let result = context.logFields.cacheResult { context.pool?.current.metrics.cacheRequests.record(result) }
        self.wait.take()?.cancel()
        self.fill.take()?.hasClient = false
        self.filter = nil
    }
}

/// A request's wait for a fetch, which may run on another event loop.
///
/// Confined to the request's event loop, which makes the unchecked conformance sound.
private final class FetchWait: @unchecked Sendable {
    let fetch: CacheFetch
    /// The number of the last purge before the request's first wait.
    let lastPurge: UInt64
    /// The number of waits so far, including this one.
    let count: Int
    /// Nil if the wait has not ended, or has timed out.
    private(set) var outcome: CacheFetch.Outcome?
    private let deadline: UInt64
    private var request: SuspendedDispatch?
    private var timer: Scheduled<Void>?

    init(for fetch: CacheFetch, after previous: FetchWait?, lastPurge: UInt64, _ context: FilterContext) {
        let (loop, now): (any EventLoop, UInt64) = (context.worker.eventLoop, context.worker.now)
        (self.fetch, self.lastPurge) = (fetch, previous?.lastPurge ?? lastPurge)
        (self.count, self.deadline) = (1 + (previous?.count ?? 0), previous?.deadline ?? now + CacheFetch.maxWait)
        self.request = context.suspendDispatch()
        let end: UInt64 = max(now, min(self.deadline, fetch.deadline))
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
        request.resume()
    }
}
