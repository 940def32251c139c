import Backends
import Balancing
import Base
import EventLoops
import HTTPWire
import NIOCore
import Routing
import Statistics

/// A request's sticky session, which ties it to one backend by a cookie.
///
/// It is a class because Swift copies and destroys a large optional struct field by field, even when it is nil.
final class SessionAffinity {
    /// The sticky session state parsed from the request's cookies.
    private(set) var cookieState: StickySession
    /// The backend that the sticky session is tied to, retained even if it is removed from the pool.
    private(set) var stickyBackend: PerLoopBackendState?
    /// Whether the client uses TLS.
    private let isSecure: Bool
    /// The cookie's `Domain`, if it depends on the request.
    private let cookieDomain: [UInt8]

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
        self.cookieState = cookies
        self.stickyBackend = index.map { pool.backends[$0] }
        if let index, countsSession, !pool.snapshot.selectionTable.acceptsNewRequests(index) {
            let hashKey =
                table.isCookieIssuedByProxy ? cookies.sessionHash(of: request.client) : cookies.fallbackHashKey
            let stickyBackend = pool.backends[index]
            if stickyBackend.recentStickySessions == nil { stickyBackend.recentStickySessions = RecentStickySessions() }
            stickyBackend.recentStickySessions?.insert(hashKey ?? 0, unixSeconds: WallClock.unixSeconds)
        }
        self.isSecure = request.client.isSecure
        self.cookieDomain = table.hasDynamicDomain ? table.domain(for: request) : []
    }

    /// Calls `body` with request rewrite options that hide Apus's sticky session data from the backend.
    ///
    /// They strip Apus's sticky cookie, or the backend ID that Apus added to the application's cookie.
    static func withStickyCookieStripped(
        _ rewriteOptions: RequestHeadRewriteOptions,
        pool: PerLoopPoolState,
        _ body: (RequestHeadRewriteOptions) -> Void
    ) {
        guard let table = pool.backendList.stickyTable else {
            body(rewriteOptions)
            return
        }
        table.cookieName.withUnsafeBytes { name in
            var rewriteOptions = rewriteOptions
            rewriteOptions.cookieEdit = table.isCookieIssuedByProxy ? .remove(name) : .untag(name)
            body(rewriteOptions)
        }
    }

    /// Records whether the session got its backend, or why not.
    func record(_ result: StickySession.Result) { self.cookieState.routingResult = result }

    /// Moves the sticky session to the pool that replaced its pool in a reload.
    ///
    /// That pool must also be sticky.
    func move(to replacementPool: PerLoopPoolState) {
        guard let stickyBackend = self.stickyBackend else { return }
        self.stickyBackend = replacementPool.index(of: stickyBackend).map { replacementPool.backends[$0] }
        if self.stickyBackend == nil { self.cookieState.routingResult = .removed }
    }

    /// Adds the sticky cookie to the response head at `headStart`, unless the client already has it.
    func addStickyCookie(for exchange: Exchange, to output: inout ByteBuffer, headStart: Int, pool: PerLoopPoolState) {
        let backend: PerLoopBackendState? = exchange.backend
        // Do not issue a sticky cookie for a backend that was removed from the pool.
        guard let table = pool.backendList.stickyTable, let index = backend?.indexInPool else { return }
        let isStickyBackend = self.stickyBackend === backend
        pool.metrics.countStickySessionResult(isStickyBackend ? .kept : self.cookieState.routingResult)
        if table.isCookieIssuedByProxy {
            guard !self.cookieState.mayNameBackendNotYetKnown, !isStickyBackend || self.cookieState.needsRenewal else {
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
                StickyCookieBackendTag.taggingSetCookieHeaders(with: tag, cookieName: table.cookieName, in: $0)
            }
            guard let tagged else { return }
            exchange.parser.forgetCopiedHeaders()
            output.moveWriterIndex(to: headStart)
            output.writeBytes(tagged)
        }
    }
}
