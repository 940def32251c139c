import Backends
import Balancing
import Base
import EventLoops
import HTTPWire
import NIOCore
import Routing
import Statistics

/// The sticky session of a request, TCP stream or UDP session, which a cookie or a remembered key ties to one backend.
///
/// It is a class because Swift copies and destroys a large optional struct field by field, even when it is nil.
final class SessionAffinity {
    /// The sticky session state from the request's cookies or from the key's entry.
    var state: StickySession
    /// The backend that the sticky session is tied to, retained even if it is removed from the pool.
    var stickyBackend: PerLoopBackendState?
    /// Nil for a session with a cookie.
    var keyUse: KeyUse?
    /// The keys in use on the event loop; nil for a session with a cookie.
    let openKeys: OpenStickyKeys?
    /// The only backend that can end the wait that the last pick asked for; nil if any can.
    var wait: (backend: PerLoopBackendState, reason: WaitReason)?
    /// The queue of one backend in which the session is waiting.
    var queue: SessionQueue?
    /// Whether the session exceeded `queue.limit` to wait for the cluster to grant a slot.
    var isQueuedBeyondLimit: Bool = false
    /// Whether the session has given up waiting for its full backend.
    var hasStoppedWaiting: Bool = false
    /// Whether the client uses TLS.
    private let isSecure: Bool
    /// The cookie's `Domain`, if it depends on the request.
    private let cookieDomain: [UInt8]

    /// Returns the session of the just-parsed request; nil if the pool remembers keys and the request has none.
    static func make(for request: RequestView, of exchange: Exchange, in pool: PerLoopPoolState) -> SessionAffinity? {
        if let table = pool.backendList.keyTable {
            return table.keyHash(of: request).map { SessionAffinity(keyHash: $0, in: table, of: pool) }
        }
        return pool.backendList.stickyTable.map {
            SessionAffinity(
                of: request,
                on: exchange.connection,
                in: $0,
                of: pool,
                countsSession: exchange.dryRun == nil
            )
        }
    }

    init(keyHash: UInt64, in table: StickyKeyTable, of pool: PerLoopPoolState) {
        (self.state, self.isSecure, self.cookieDomain) = (StickySession(), false, [])
        self.openKeys = pool.worker.stickyKeys
        // Mix the hash as `consistent_hash` does, so that a pool that switches from it keeps its keys in place.
        self.state.fallbackHashKey = HashMixer.mix(keyHash)
        self.keyUse = KeyUse(key: StickyKeyStore.Key(hash: keyHash, in: table))
    }

    deinit { if let slot = self.keyUse?.slot { self.openKeys?.close(slot) } }

    /// Looks up the sticky session named by the cookies of the just-parsed request.
    init(
        of request: RequestView,
        on connection: ClientConnection,
        in table: StickyCookieTable,
        of pool: PerLoopPoolState,
        countsSession: Bool
    ) {
        let parent: MultiplexedClientInfo? = connection.stream?.clientInfo
        let verified: VerifiedStickyCookie? = parent?.stickyCookie ?? connection.stickyCookie
        var cookies = table.readSession(
            request.parser,
            request.headBytes,
            now: WallClock.unixSeconds,
            verified: verified
        )
        if let cookie = cookies.verifiedCookie.take(), cookie !== verified {
            if let parent { parent.stickyCookie = cookie } else { connection.stickyCookie = cookie }
        }
        var index = cookies.backendIndex
        if !cookies.perAddressBackendIndices.isEmpty {
            let usable = cookies.perAddressBackendIndices.filter { pool.snapshot.isUsableByBackend[$0] }
            let hashKey = cookies.fallbackHashKey ?? pool.worker.random.next()
            index = table.chooseBackend(
                among: usable.isEmpty ? cookies.perAddressBackendIndices : usable,
                hashKey: hashKey
            )
            cookies.needsRenewal = true
        }
        (self.state, self.openKeys) = (cookies, nil)
        self.stickyBackend = index.map { pool.backends[$0] }
        self.isSecure = request.client.isSecure
        self.cookieDomain = table.hasDynamicDomain ? table.domain(for: request) : []
        if let index, countsSession, !pool.snapshot.selectionTable.acceptsNewRequests(index) {
            let hashKey =
                table.isCookieIssuedByProxy ? cookies.sessionHash(of: request.client) : cookies.fallbackHashKey
            self.countAsRecent(hashKey ?? 0)
        }
    }

    /// Counts the session among those that a backend still serves although it accepts no new ones.
    func countAsRecent(_ hash: UInt64) {
        guard let backend = self.stickyBackend else { return }
        if backend.recentStickySessions == nil { backend.recentStickySessions = RecentStickySessions() }
        backend.recentStickySessions?.insert(hash, unixSeconds: WallClock.unixSeconds)
    }

    /// Returns the index of the session's backend if that can serve it, or else of the substitute on which all nodes agree.
    func targetBackend(in pool: PerLoopPoolState, tried: TriedBackendIndices) -> Int? {
        if let index = self.stickyBackend.flatMap(pool.index(of:)), !tried.contains(index),
            pool.snapshot.selectionTable.servesSessions(index)
        {
            return index
        }
        return self.hashedBackend(in: pool) { !tried.contains($0) }
    }

    func hashedBackend(in pool: PerLoopPoolState, where isEligible: (Int) -> Bool) -> Int? {
        guard let key = self.state.fallbackHashKey else { return nil }
        return pool.snapshot.selectionTable.backend(
            forHashKey: key,
            nameHashes: pool.backendList.nameHashes,
            where: isEligible
        )
    }

    /// Whether a pool, which a reload may have changed, has this kind of session.
    func applies(to pool: PerLoopPoolState) -> Bool {
        self.keyUse == nil ? pool.backendList.stickyTable != nil : pool.backendList.keyTable != nil
    }

    /// Counts whether the session was kept, once `backend` has served it.
    func countResult(at backend: PerLoopBackendState?, in pool: PerLoopPoolState) {
        pool.metrics.countStickySessionResult(self.stickyBackend === backend ? .kept : self.state.routingResult)
    }

    /// Records whether the session got its backend, or why not.
    func record(_ result: StickySession.Result) { self.state.routingResult = result }

    /// Moves the sticky session to the pool that replaced its pool in a reload.
    ///
    /// That pool must also be sticky.
    func move(to replacementPool: PerLoopPoolState) {
        guard let stickyBackend = self.stickyBackend else { return }
        self.stickyBackend = replacementPool.index(of: stickyBackend).map { replacementPool.backends[$0] }
        if self.stickyBackend == nil { self.state.routingResult = .removed }
    }

    /// Adds the sticky cookie to the response head at `headStart`, unless the client already has it.
    func addStickyCookie(for exchange: Exchange, to output: inout ByteBuffer, headStart: Int, pool: PerLoopPoolState) {
        let backend: PerLoopBackendState? = exchange.backend
        guard self.keyUse == nil else { return self.countResult(at: backend, in: pool) }
        // Do not issue a sticky cookie for a backend that was removed from the pool.
        guard let table = pool.backendList.stickyTable, let index = backend?.indexInPool else { return }
        let isStickyBackend = self.stickyBackend === backend
        self.countResult(at: backend, in: pool)
        if table.isCookieIssuedByProxy {
            guard !self.state.mayNameBackendNotYetKnown, !isStickyBackend || self.state.needsRenewal else {
                return
            }
            let lines = table.responseHeaders(
                backend: index,
                now: WallClock.unixSeconds,
                isSecure: self.isSecure,
                domain: self.cookieDomain
            )
            FilterContext(exchange).forbidSharedCaching()
            // The cookie is inserted before the empty line at the head's end.
            output.moveWriterIndex(to: output.writerIndex - 2)
            output.writeBytes(lines)
            output.writeStaticString("\r\n")
        } else {
            let tag = table.applicationCookiePrefix(backend: index)
            let length = output.writerIndex - headStart
            guard let head = output.getSlice(at: headStart, length: length) else { return }
            let tagged = head.withUnsafeReadableBytes {
                table.usesHeader
                    ? StickyCookieBackendTag.taggingHeaders(named: table.name, with: tag, in: $0)
                    : StickyCookieBackendTag.taggingSetCookieHeaders(with: tag, cookieName: table.name, in: $0)
            }
            guard let tagged else { return }
            exchange.parser.forgetCopiedHeaders()
            output.moveWriterIndex(to: headStart)
            output.writeBytes(tagged)
        }
    }
}
