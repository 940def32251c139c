import Backends
import Balancing
import EventLoops
import Glibc
import NIOCore
import Routing

/// Picking a backend, sending to it, and moving on to another one.
extension DatagramSession {
    enum Delivery {
        /// It was written to the backend's socket with this result: a value of errno, 0 when the kernel accepted it.
        case sent(CInt)
        /// There is no backend for it.
        case nowhere(SessionEnd)
    }

    /// Sends to the session's backend, or to the next one where that refuses; tries as many backends as for a request.
    ///
    /// `mayRepeat`: Whether backends that refused before are tried again when no other is left. `send`: Sends by the given
    /// socket.
    func deliver(mayRepeat: Bool, now: UInt64, _ send: (CInt) -> CInt) -> Delivery {
        for _ in 0...Tried.capacity {
            if self.upstream < 0, let end = self.findBackend(mayRepeat: mayRepeat, now: now) { return .nowhere(end) }
            // An error that the backend cannot be reached is about an earlier datagram; this one has not been sent.
            let code = send(self.upstream)
            guard DatagramSocket.isOutOfReach(code) else { return .sent(code) }
            self.refused(code, now: now)
        }
        return .nowhere(.noBackend)
    }

    /// Datagrams do not reach the backend: a client that still waits for its first answer gets it from another one.
    ///
    /// `code`: The error, a value of errno.
    func backendRefused(_ code: CInt, now: UInt64) {
        let mayGoOn = self.refused(code, now: now)
        guard let datagram = self.unanswered else { return }
        let flags = CInt(MSG_DONTWAIT) | CInt(MSG_NOSIGNAL)
        var delivery = Delivery.nowhere(.noBackend)
        if mayGoOn {
            delivery = self.deliver(mayRepeat: false, now: now) { socket in
                Glibc.send(socket, datagram, datagram.count, flags) < 0 ? errno : 0
            }
        }
        if case .nowhere(let end) = delivery {
            self.listener.lose(1, .noBackend)
            self.end(end, now: now)
        }
    }

    /// Leaves an address that refuses, and its backend when all its addresses have refused.
    ///
    /// Returns false when so many backends have refused that the datagram should be given up.
    @discardableResult
    private func refused(_ code: CInt, now: UInt64) -> Bool {
        guard let backend = self.backend else { return false }
        let shared = backend.shared
        if let address = self.address { shared.failed(at: address) }
        self.refusals += 1
        guard self.refusals >= min(AddressRound.most, shared.addresses.count) else {
            self.leaveBackend(now: now)
            return true
        }
        let reason: AnswerReason = code == ECONNREFUSED ? .connectionRefused : .backendUnreachable
        shared.reachFailed(now: now)
        self.pool.recordFailure(reason, backend: backend)
        backend.counts.retries &+= 1
        self.retries += 1
        self.leaveBackend(now: now)
        return self.tried.insert(backend)
    }

    /// Leaves a backend that is not to have the session any more, and moves to the pool that a reload has put in the place of the
    /// session's own.
    ///
    /// One that has left the pool gets nothing more. One that takes nothing new, since it is drained or has no weight, keeps those
    /// whom it answers.
    func reviewBackend(now: UInt64) {
        // A client that a reload leaves without a route stays where it is.
        let pool = self.listener.pool(for: self.path.client) ?? self.pool
        if pool !== self.pool { self.move(to: pool, now: now) }
        guard self.upstream >= 0, let backend = self.backend else { return }
        let isSilent = self.course.isBackendSilent(now: now)
        let isOver = backend.index.map { pool.present.endsSession(at: $0, isSilent: isSilent) } ?? true
        if isOver || self.isAddressOld(of: backend, isSilent: isSilent, now: now) { self.leaveBackend(now: now) }
    }

    /// Goes on in another pool, at the same backend where that has it.
    private func move(to pool: LoopPool, now: UInt64) {
        let own = self.backend?.shared
        if self.upstream >= 0, let same = pool.backends.first(where: { $0.shared === own }) {
            self.lease?.move(to: pool, same)
            self.backend = same
        } else {
            self.leaveBackend(now: now)
            self.backend = nil
        }
        self.pool = pool
        self.tried = TriedBackends()
    }

    /// Whether the backend's host name has lost the session's address, and nobody answers there or that was a while ago.
    private func isAddressOld(of backend: LoopBackend, isSilent: Bool, now: UInt64) -> Bool {
        guard self.leavesAt < .max, isSilent || now >= self.leavesAt, let address = self.address else { return false }
        self.leavesAt = .max
        return !backend.shared.isStill(at: address)
    }

    /// Closes the socket to the backend and gives the slot there back; does nothing without a backend.
    func leaveBackend(now: UInt64) {
        self.leavesAt = .max
        guard self.upstream >= 0 else { return }
        self.course.leftBackend()
        self.listener.datagrams.loop.close(self.upstream)
        self.upstream = -1
        _ = self.lease.take()
    }

    /// Picks a backend and connects to it; returns why there is none.
    private func findBackend(mayRepeat: Bool, now: UInt64) -> SessionEnd? {
        var mayRepeat = mayRepeat && !self.tried.isEmpty
        while true {
            switch self.pool.acquire(key: self.key, tried: self.tried, now: now) {
            case .backend(let lease):
                let backend = lease.backend
                if self.backend !== backend { self.refusals = 0 }
                self.backend = backend
                do throws(DatagramSocket.Failure) {
                    try self.connect(backend)
                    self.lease = consume lease
                    return nil
                } catch {
                    backend.counts.connectFailures &+= 1
                    _ = consume lease
                    if self.listener.isExhausted(by: error) { return .resourcesExhausted }
                    self.pool.recordFailure(.backendUnreachable, backend: backend)
                    guard self.tried.insert(backend) else { return .noBackend }
                }
            case .full:
                return .backendsFull
            case .none:
                guard mayRepeat else { return .noBackend }
                mayRepeat = false
                self.tried = TriedBackends()
            }
        }
    }

    /// Connects a socket to the first of the backend's addresses that this host has a route to.
    private func connect(_ backend: LoopBackend) throws(DatagramSocket.Failure) {
        let shared = backend.shared
        var failure: DatagramSocket.Failure?
        for address in shared.addresses.prefix(AddressRound.most) {
            do throws(DatagramSocket.Failure) {
                try self.connect(to: address)
                shared.use(address)
                backend.counts.connects &+= 1
                backend.counts.requests &+= 1
                return
            } catch {
                shared.failed(at: address)
                // EADDRNOTAVAIL only says that this host has no address of that family; an error of the other family tells more.
                if failure == nil || failure?.errno == EADDRNOTAVAIL { failure = error }
            }
        }
        // A name that is not resolved yet has no address.
        throw failure ?? DatagramSocket.Failure(errno: EDESTADDRREQ)
    }

    private func connect(to address: SocketAddress) throws(DatagramSocket.Failure) {
        let socket = try DatagramSocket.connect(to: address)
        guard self.listener.datagrams.loop.watch(socket, for: self) else {
            let failure = DatagramSocket.Failure(errno: errno)
            close(socket)
            throw failure
        }
        if self.listener.settings.responses == nil { DatagramSocket.joinDatagrams(socket) }
        self.upstream = socket
        self.address = address
    }

    /// The key for hash algorithms: the client's address, whatever the pool's `hash_key` is, since a datagram has nothing else.
    private var key: UInt64 {
        if case .none = self.pool.settings.hashKey { 0 } else { HashSource.clientKey(self.path.client.address) }
    }
}
