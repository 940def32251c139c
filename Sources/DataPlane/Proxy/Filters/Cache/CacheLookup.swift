import Caching
import HTTPWire
import NIOCore
import Routing
import Statistics

/// One request on a caching route: finds its response, waits for another request's fetch, or starts a ``CacheFill``.
final class CacheLookup: FilterState {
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
            let watchedKey: PurgeKey? =
                filter.cache.definitions.hasWatchedPools
                ? context.poolName.flatMap(filter.cache.definitions.watchedKey) : nil
            return store.lookUp(
                key,
                request: head,
                as: self.role(context),
                hasValidators: self.traits.hasValidators,
                watchedKey: watchedKey,
                now: now
            )
        }
        let responder: CacheResponder = CacheResponder(request: request, traits: self.traits)
        switch lookup {
        case .fresh(let entry):
            if responder.needsBackend(entry, context) { break }
            return .supply(responder.respond(with: entry, as: self.wait == nil ? .hit : .collapsed, context))
        case .stale(let entry, let refresh, let hidesFailure):
            if let refresh {
                CacheFill(refresh, for: responder, url: self.url, filter: filter).refresh(
                    countsFailure: refresh.testsDefinition && !hidesFailure,
                    context
                )
            }
            if responder.needsBackend(entry, context) { break }
            if hidesFailure { context.pool?.current.metrics.hiddenFailures &+= 1 }
            return .supply(responder.respond(with: entry, as: .stale, context))
        case .wait(let fetch):
            context.logFields.cacheResult = .collapsed
            self.wait = FetchWait(for: fetch, after: self.wait, in: store, context)
            return .suspended
        case .fetch(let fetch):
            context.logFields.cacheResult = .miss
            self.fill = CacheFill(fetch, for: responder, url: self.url, filter: filter)
            self.fill?.observe(context)
            return .forward
        }
        context.logFields = FilterLogFields(cacheResult: .bypass, cacheDetail: .precondition)
        return .forward
    }

    private func role(_ context: FilterContext) -> CacheStore.Role {
        guard context.method == .get, !self.traits.isRestricted, !self.traits.wantsStream else { return .passer }
        // The response is probably private, and then only the client's own validators can save its transfer.
        guard !self.traits.hasCredentials || !self.traits.hasValidators else { return .passer }
        return self.wait?.role ?? .waiter
    }

    /// Adds `Cache-Status` (RFC 9211) to a backend's response; ``CacheResponder`` does so for stored ones.
    override func onResponse(_ head: UnsafeRawBufferPointer, body: ResponseBodyStream?, _ context: FilterContext)
        -> [UInt8]?
    {
        let fields: FilterLogFields = context.logFields
        guard let result = fields.cacheResult, result == .miss || result == .bypass, body != nil,
            self.filter?.addsStatus == true
        else { return nil }
        var changed: [UInt8] = []
        changed.reserveCapacity(head.count + 64)
        changed += UnsafeRawBufferPointer(rebasing: head.dropLast(2))
        changed += UnsafeRawBufferPointer("Cache-Status: apus; fwd=")
        changed += result.rawValue.utf8
        if let detail = fields.cacheDetail {
            changed += UnsafeRawBufferPointer("; detail=")
            changed += detail.rawValue.utf8
        }
        changed += UnsafeRawBufferPointer("\r\n\r\n")
        return changed
    }

    override func onComplete(_ completed: CompletedRequest, _ context: FilterContext) {
        if let result = context.logFields.cacheResult { context.pool?.current.metrics.cacheRequests.record(result) }
        self.wait.take()?.cancel()
        self.fill.take()?.hasClient = false
        self.filter = nil
    }
}
