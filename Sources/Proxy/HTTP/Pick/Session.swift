import Backends
import Balancing
import Base
import EventLoops
import HTTPWire
import NIOCore
import Routing
import Statistics

/// The session that a request belongs to, in a pool with sticky cookies: its requests go to the same backend.
///
/// A class, since Swift copies and destroys a large optional struct field by field even where it is nil.
final class Session {
    /// What was read from the request's cookies.
    private(set) var cookies: StickySession
    /// The session's backend, even when it leaves the pool's list.
    private(set) var home: LoopBackend?
    /// Whether the client speaks TLS.
    private let isSecure: Bool
    /// The domain of its cookie, where that depends on the request.
    private let domain: [UInt8]

    /// Looks for the session in the request whose head was just parsed.
    init(of request: RequestView, in table: StickyTable, of pool: LoopPool) {
        var cookies = table.read(request.parser, request.bytes, now: WallClock.seconds)
        var index = cookies.backend
        if !cookies.entry.isEmpty {
            let able = cookies.entry.filter { pool.present.isUsable[$0] }
            let key = cookies.substituteKey ?? pool.worker.random.next()
            index = table.choice(of: able.isEmpty ? cookies.entry : able, key: key)
            cookies.isOld = true
        }
        self.cookies = cookies
        self.home = index.map { pool.backends[$0] }
        if let index, !pool.present.table.takesNewWork(index) {
            let key = table.isOwn ? cookies.key(of: request.client) : cookies.substituteKey
            let home = pool.backends[index]
            if home.sessions == nil { home.sessions = RecentSessions() }
            home.sessions?.insert(key ?? 0, now: WallClock.seconds)
        }
        self.isSecure = request.client.isSecure
        self.domain = table.hasDomain ? table.domain(for: request) : []
    }

    /// Calls a closure with a rewrite that also removes the node's own cookie, or its tag from the application's cookie.
    static func withCookieEdit(
        _ rewrite: RequestRewrite,
        pool: LoopPool,
        _ body: (RequestRewrite) -> Void
    ) {
        guard let table = pool.roster.sticky else {
            body(rewrite)
            return
        }
        table.name.withUnsafeBytes { name in
            var rewrite = rewrite
            rewrite.cookie = table.isOwn ? .remove(name) : .untag(name)
            body(rewrite)
        }
    }

    /// Picks a backend: the session's own as long as it can have the request, else another.
    ///
    /// `key`: The request's, by which a pool that hashes chooses another one.
    func acquire(from pool: LoopPool, key: UInt64, tried: TriedBackends, now: UInt64) -> BackendPick {
        if let home = self.home {
            switch pool.acquire(session: home, tried: tried, now: now) {
            case .backend(let lease):
                self.cookies.result = .kept
                return .backend(lease)
            // Where the whole pool is full no other backend has a free slot either, and the session waits for its own.
            case .full: return .full
            case .none: self.cookies.result = pool.whyNotSession(home, tried: tried)
            }
        }
        if let substitute = self.cookies.substituteKey {
            return pool.acquire(substituteKey: substitute, tried: tried, now: now)
        }
        return pool.acquire(key: key, tried: tried, now: now)
    }

    /// Acquires a slot at the session's backend where that takes no new work.
    ///
    /// The requests in the pool's queue do not wait for such a backend, so this one need not queue up behind them.
    func acquireReserved(from pool: LoopPool, tried: TriedBackends, now: UInt64) -> Lease? {
        guard let home = self.home, let index = home.index, !pool.present.table.takesNewWork(index),
            case .backend(let lease) = pool.acquire(session: home, tried: tried, now: now)
        else { return nil }
        self.cookies.result = .kept
        return lease
    }

    /// Moves the session to the pool that a reload has put in the place of its own; that pool must have sessions too.
    func move(to successor: LoopPool) {
        guard let home = self.home else { return }
        self.home = successor.backends.first { $0.shared === home.shared }
        if self.home == nil { self.cookies.result = .removed }
    }

    /// Adds the session's cookie to an answer's head, which begins at `start`, unless the client has it already.
    func addCookie(at backend: LoopBackend?, to output: inout ByteBuffer, from start: Int, pool: LoopPool) {
        // A backend that has left the pool gets no more sessions.
        guard let table = pool.roster.sticky, let index = backend?.index else { return }
        let isHome = self.home === backend
        pool.metrics.countSession(isHome ? .kept : self.cookies.result)
        if table.isOwn {
            guard !self.cookies.isKnownElsewhere, !isHome || self.cookies.isOld else { return }
            let lines = table.lines(
                backend: index,
                now: WallClock.seconds,
                isSecure: self.isSecure,
                domain: self.domain
            )
            // The cookie is inserted before the empty line at the head's end.
            output.moveWriterIndex(to: output.writerIndex - 2)
            output.writeBytes(lines)
            output.writeStaticString("\r\n")
        } else {
            let tag = table.sessionTag(backend: index)
            let length = output.writerIndex - start
            guard let head = output.getSlice(at: start, length: length) else { return }
            let tagged = head.withUnsafeReadableBytes { SessionTag.tagging(tag, name: table.name, in: $0) }
            guard let tagged else { return }
            output.moveWriterIndex(to: start)
            output.writeBytes(tagged)
        }
    }
}
