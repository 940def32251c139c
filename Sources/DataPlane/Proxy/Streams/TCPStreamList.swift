import Backends
import Balancing
import EventLoops
import NIOSSL
import Routing

/// An intrusive list of one event loop's TCP streams, newest first.
///
/// Confined to its event loop.
final class TCPStreamList {
    private var first: TCPProxyStream?
    private(set) var count = 0

    func append(_ stream: TCPProxyStream) {
        stream.nextStream = self.first
        self.first?.previousStream = stream
        self.first = stream
        self.count += 1
    }

    func remove(_ stream: TCPProxyStream) {
        let (previous, next) = (stream.previousStream, stream.nextStream)
        stream.previousStream = nil
        stream.nextStream = nil
        if let previous { previous.nextStream = next } else { self.first = next }
        next?.previousStream = previous
        self.count -= 1
    }

    /// Copies the matching TCP streams to an array, so that callers can end them while this linked list changes.
    func streams(where matches: (TCPProxyStream) -> Bool = { _ in true }) -> [TCPProxyStream] {
        var found: [TCPProxyStream] = []
        var stream = self.first
        while let current = stream {
            if matches(current) { found.append(current) }
            stream = current.nextStream
        }
        return found
    }

    func hasStream(startedAfter time: UInt64) -> Bool {
        !self.streams { $0.stats.startedAt > time }.isEmpty
    }

    func endAll() {
        for stream in self.streams() { stream.end(.shutdown) }
    }

    /// Ends the streams whose clients have lost their access.
    func endDeniedStreams() {
        for stream in self.streams(where: { $0.listener.needsTunnelCheck && !($0.isAccepted && $0.isTrusted) }) {
            stream.end(.notAccepted)
        }
    }

    /// Ends the streams to a backend that is down or has finished draining.
    func endStreams(to backend: SharedBackendState) {
        for stream in self.streams(where: { $0.isServed(by: backend) }) { stream.end(.backendWithdrawn) }
    }

    /// Moves the TCP streams to the reloaded pools of the same names, keeping their backends.
    func moveToReloadedPools(_ pools: [String: PerLoopPoolState]) {
        for stream in self.streams() { stream.moveToReloadedPools(pools) }
    }
}

extension TCPProxyStream {
    /// Whether the client's certificate, or its lack of one, is still acceptable; a handshake is checked when it ends.
    fileprivate var isTrusted: Bool {
        let isPassthrough: Bool = self.listener.current.settings.tcpRouter == nil && self.clientTLS == nil
        return isPassthrough || self.clientTLS?.isEstablished == false
            || self.listener.stillTrusts(self.clientTLS?.handler.peerCertificate, since: self.clientCAGeneration)
    }

    fileprivate var isAccepted: Bool {
        self.listener.current.settings.peerPolicy.accepts(
            self.peerAddress,
            withProxyHeader: self.proxyHeader != nil || self.pendingPreambleSteps.first == .proxyHeader
        )
    }

    /// Whether this TCP stream is forwarding data to the given backend.
    func isServed(by backend: SharedBackendState) -> Bool {
        self.lease != nil && self.stateMachine.phase == .open && self.backend?.shared === backend
    }

    /// Moves the stream to its pool's replacement after a reload.
    ///
    /// If its pool or backend was removed, it stays with the old one until it ends. Queued streams have already been
    /// moved.
    fileprivate func moveToReloadedPools(_ pools: [String: PerLoopPoolState]) {
        guard self.lease != nil, let pool = self.pool, let successor = pools[pool.settings.name], successor !== pool,
            let own = self.backend?.shared, let backend = successor.backends.first(where: { $0.shared === own })
        else { return }
        self.moveLease(to: backend, of: successor)
    }

    /// Counts the stream at the backend that stands for its server after a reload.
    func moveLease(to backend: PerLoopBackendState, of successor: PerLoopPoolState) {
        self.lease?.move(to: successor, backend: backend)
        self.pool = successor
        self.backend = backend
        if successor.shouldCloseTCPStreams(at: backend), self.stateMachine.phase == .open {
            self.end(.backendWithdrawn)
        }
    }
}
