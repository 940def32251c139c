import ApusConfiguration
import Backends
import Base
import Caching
import HTTPWire
import NIOCore
import Routing
import Statistics

/// Runs one fetch: stores the backend's response if the rules allow it, and ends the fetch exactly once.
final class CacheFill: ResponseObserver {
    private struct Download {
        let status: Int
        let head: [UInt8]
        let terms: StorageRules.Terms
        let body: BodyCollector
        let startedAt: UInt64
    }

    private enum State {
        case awaitingHead
        case downloading(Download)
        case ended
    }

    /// The time after which a body of unknown length counts as a stream, in nanoseconds.
    private static let maxStreamTime: UInt64 = 30_000_000_000
    /// The statuses that depend on the range or the preconditions of one request.
    private static let conditionalStatuses: Set<Int> = [206, 304, 412, 416]
    /// The statuses that blame one request, and so do not show that a page was withdrawn.
    private static let requestErrors: Set<Int> = [400, 408, 413, 414, 431]

    var hasClient: Bool = false
    private var isRefresh: Bool = false
    private var countsFailure: Bool = false
    private var state: State = .awaitingHead
    private let fetch: CacheFetch
    private let responder: CacheResponder
    private let url: RequestURL
    private let filter: CacheFilter
    /// The epoch of ``PoolDefinitions`` in which the fetch began.
    private let epoch: Int
    private lazy var readAhead: MemoryCharge = MemoryCharge(self.filter.store.memory)

    init(_ fetch: CacheFetch, for responder: CacheResponder, url: RequestURL, filter: CacheFilter) {
        (self.fetch, self.responder, self.url, self.filter) = (fetch, responder, url, filter)
        self.epoch = filter.cache.definitions.epoch
    }

    // MARK: Starting

    /// Runs the fetch as part of the client's exchange.
    func observe(_ context: FilterContext) {
        self.hasClient = true
        if self.fetch.dropsValidators, self.fetch.expired != nil || self.responder.traits.hasValidators {
            context.upstreamHead = self.fetchHead
        }
        context.observeResponse(with: self)
    }

    /// Runs the fetch in the background.
    ///
    /// With `countsFailure`, a failure counts for the request that began it, since the page may get no other visitor.
    func refresh(countsFailure: Bool, _ context: FilterContext) {
        (self.isRefresh, self.countsFailure) = (true, countsFailure)
        if !context.sendInBackground(self.fetchHead, for: self) { self.end(.abandoned, nil, context) }
    }

    private var fetchHead: ByteBuffer {
        let stored: [UInt8] = self.fetch.expired?.response.head ?? []
        return ByteBuffer(
            bytes: self.responder.request.withUnsafeReadableBytes { CacheHeads.fetching($0, validating: stored) }
        )
    }

    // MARK: The response

    func onHead(_ head: UnsafeRawBufferPointer, _ context: FilterContext) -> SuppliedResponse? {
        guard case .awaitingHead = self.state else { return nil }
        let (parsed, now): (ResponseHead, UInt64) = (context.worker.parser.response, context.worker.now)
        let isFailure: Bool = StorageRules.isFailure(parsed.status)
        if parsed.status == 304, self.fetch.kind != .unchanged {
            if let expired = self.fetch.expired { return self.revalidate(expired.response, with: head, context) }
            self.end(self.outcome(ofNotModified: head, context), .status, context)
            return nil
        }
        if isFailure, self.filter.store.fallback(for: self.fetch, now: now) != nil { return self.fail(context) }
        guard context.method == .get, !Self.conditionalStatuses.contains(parsed.status) else {
            self.end(.abandoned, context.method == .get ? .status : .method, context)
            return nil
        }
        // An unknown key may be a long poll that always ends like this.
        let isRequestError: Bool = self.fetch.isKeyKnown && Self.requestErrors.contains(parsed.status)
        do throws(CacheDetail) {
            if isRequestError, let expired = self.fetch.expired, expired.response.status != parsed.status {
                throw .status
            }
            let terms: StorageRules.Terms = try self.terms(status: parsed.status, head: head, context)
            let shared: [UInt8] = CacheHeads.shared(head, date: context.worker.httpDate())
            let body: BodyCollector = try BodyCollector(parsed.framing, headBytes: shared.count, in: self.filter.store)
            self.state = .downloading(
                Download(status: parsed.status, head: shared, terms: terms, body: body, startedAt: now)
            )
            self.filter.store.beginBody(of: self.fetch, now: now)
        } catch {
            self.end(isFailure ? .failed : isRequestError ? .abandoned : .unshareable, error, context)
        }
        return nil
    }

    func onBody(_ bytes: ByteBuffer, _ context: FilterContext) {
        guard case .downloading(let download) = self.state else { return }
        do throws(CacheDetail) {
            if self.isStream(after: Self.maxStreamTime, context) { throw .stream }
            if try download.body.read(bytes) { self.store(download, context) }
        } catch {
            self.end(.unshareable, error, context)
        }
    }

    /// Stores the response without its body, since each hit gets the error page too.
    func onBodyReplaced(_ context: FilterContext) {
        if case .downloading(let download) = self.state { self.store(download, context) }
    }

    func onError(_ reason: LocalResponseReason, _ context: FilterContext) -> SuppliedResponse? {
        guard case .awaitingHead = self.state, (502...504).contains(reason.status) else { return nil }
        return self.fail(context)
    }

    func onEnd(_ reason: LocalResponseReason?, _ context: FilterContext) {
        if case .ended = self.state { return }
        let isStream: Bool = self.isStream(after: CacheFetch.maxWait, context)
        self.end(
            reason?.isBackendFailure == true ? .failed : isStream ? .unshareable : .abandoned,
            .incomplete,
            context
        )
    }

    // MARK: Slow and departed clients

    func outlivesClient(_ context: FilterContext) -> Bool {
        if case .ended = self.state { return false }
        if self.isRefresh { return !self.isStream(after: Self.maxStreamTime, context) }
        if self.filter.store.isAwaited(self.fetch, now: context.worker.now) { return true }
        // Nobody needs the response yet, so it must not keep a backend from other requests.
        guard let pool = context.pool?.current, !pool.settings.abortsOnClientHalfClose,
            pool.shared.queuedRequestCount == 0
        else { return false }
        guard case .downloading = self.state else {
            return self.fetch.kind == .shared && !self.responder.traits.hasCredentials
        }
        return !self.isStream(after: CacheFetch.maxWait, context)
    }

    func readsAhead(hasRoom: Bool, _ context: FilterContext) -> Bool {
        guard case .downloading = self.state else { return false }
        if hasRoom, self.filter.store.makeRoomForFetches() { return true }
        self.end(.unshareable, .memory, context)
        return false
    }

    func countReadAhead(_ bytes: Int) { self.readAhead.bytes += bytes }

    private func isStream(after time: UInt64, _ context: FilterContext) -> Bool {
        guard case .downloading(let download) = self.state else { return false }
        return !download.body.hasKnownLength && context.worker.now >= download.startedAt + time
    }

    // MARK: Ending

    private func terms(status: Int, head: UnsafeRawBufferPointer, _ context: FilterContext) throws(CacheDetail)
        -> StorageRules.Terms
    {
        // Another stream of the client may have authenticated the connection since the lookup.
        if context.usesConnectionAuth { throw .connectionAuth }
        if context.hasSessionHeader(head) { throw .setCookie }
        return try self.filter.storageRules.terms(
            status: status,
            head: head,
            hasCredentials: self.responder.traits.hasCredentials,
            now: context.worker.now,
            unixSeconds: Int(WallClock.unixSeconds)
        )
    }

    private func outcome(ofNotModified head: UnsafeRawBufferPointer, _ context: FilterContext) -> CacheFetch.Outcome {
        do throws(CacheDetail) {
            // Without the mark, clients that only poll would never fill the cache.
            return try self.terms(status: 200, head: head, context).freshness.isShareable ? .storable : .unshareable
        } catch {
            let isConditional: Bool = self.responder.traits.hasValidators && !self.fetch.dropsValidators
            return error == .noLifetime && isConditional ? .notModified : .unshareable
        }
    }

    private func revalidate(_ old: CachedResponse, with update: UnsafeRawBufferPointer, _ context: FilterContext)
        -> SuppliedResponse?
    {
        let merged: [UInt8] = old.head.withUnsafeBytes { CacheHeads.updating($0, with: update) }
        var age: Int = 0
        var response: CachedResponse = merged.withUnsafeBytes { merged in
            let shared: [UInt8] = CacheHeads.shared(merged, date: context.worker.httpDate())
            let response = CachedResponse(status: old.status, sharedHead: shared, body: old.body, origin: old.origin)
            do throws(CacheDetail) {
                let terms: StorageRules.Terms = try self.terms(status: old.status, head: merged, context)
                age = terms.freshness.age(at: context.worker.now)
                self.store(response, terms, context)
            } catch {
                self.end(.unshareable, error, context)
            }
            return response
        }
        guard self.hasClient else { return nil }
        let cookies: [UInt8] = HeaderLines(update).filter { $0.isNamed("set-cookie") }.flatMap { update[$0.range] }
        response.head += cookies
        var supplied: SuppliedResponse = self.responder.respond(with: response, age: age, as: .revalidated, context)
        supplied.keepsSession = !cookies.isEmpty || context.hasSessionHeader(update)
        return supplied
    }

    /// Ends the fetch as failed, and returns the stale response for the client, if there is one.
    private func fail(_ context: FilterContext) -> SuppliedResponse? {
        self.end(.failed, nil, context)
        guard self.hasClient, let entry = self.filter.store.fallback(for: self.fetch, now: context.worker.now),
            !self.responder.needsBackend(entry, context)
        else { return nil }
        context.pool?.current.metrics.hiddenFailures &+= 1
        return self.responder.respond(with: entry, as: .stale, context)
    }

    private func store(_ download: Download, _ context: FilterContext) {
        let response: CachedResponse = CachedResponse(
            status: download.status,
            sharedHead: download.head,
            body: download.body.finish(),
            origin: context.backendEndpoint
        )
        self.store(response, download.terms, context)
    }

    private func store(_ response: CachedResponse, _ terms: StorageRules.Terms, _ context: FilterContext) {
        if !terms.tags.isEmpty { self.filter.cache.recordGroups(from: context.poolName) }
        let entry: CacheEntry = self.responder.request.withUnsafeReadableBytes { head in
            var keys: [PurgeKey] = self.url.purgeKeys(tags: terms.tags, upstream: head, pool: context.pool)
            keys.append(self.filter.cache.definitions.key(of: context.poolName ?? "", since: self.epoch))
            return CacheEntry(
                response,
                terms: terms,
                purgeKeys: keys,
                fetch: self.fetch,
                request: head,
                now: context.worker.now
            )
        }
        self.end(.complete(entry), self.filter.store.isPurged(entry) ? .purged : nil, context)
    }

    private func end(_ outcome: CacheFetch.Outcome, _ detail: CacheDetail?, _ context: FilterContext) {
        self.state = .ended
        context.logFields.cacheDetail = detail
        if self.countsFailure, case .failed = outcome { context.pool?.current.metrics.hiddenFailures &+= 1 }
        self.filter.store.end(self.fetch, outcome, now: context.worker.now)
    }
}
