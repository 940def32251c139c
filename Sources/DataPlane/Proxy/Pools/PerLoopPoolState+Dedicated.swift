import Backends
import EventLoops
import HTTPWire
import NIOCore
import TLS

/// Backend connections dedicated to one client (PROXY protocol, NTLM) or one host (per-request SNI).
extension PerLoopPoolState {
    /// Takes an idle connection that matches the exchange's backend, client and host, if any.
    ///
    /// A connection pinned to the client is preferred over an unpinned one.
    func takeDedicatedIdleConnection(for exchange: Exchange) -> UpstreamConnection? {
        guard let backend = exchange.backend else { return nil }
        let addressPair =
            self.settings.proxyProtocolVersion == nil
            ? nil : UpstreamProxyProtocol.registerClientAddresses(of: exchange, with: self)
        let host = self.sniHost(of: exchange.requestHead)
        func take(_ pinned: PinnedConnections?) -> UpstreamConnection? {
            self.takeIdleConnection(backend: backend) {
                $0.pinnedConnectionSet === pinned && $0.isOpen && $0.proxyHeader?.addressPair == addressPair
                    && $0.dedicatedSNIHost == host
            }
        }
        let upstream = exchange.connection.pinnedConnections.flatMap { take($0) } ?? take(nil)
        if let upstream { self.worker.timers.clearDeadline(upstream) }
        return upstream
    }

    /// Returns the SNI name for a request, or nil if the pool uses the backend's name.
    func sniHost(of head: ByteBuffer?) -> String? {
        guard self.settings.usesHostAsSNI else { return nil }
        return head?.withUnsafeReadableBytes { BackendSNI.fromRequestHead($0) }
    }

    /// Makes room for `upstream` by closing the backend's oldest idle connection if the `keepalive` limit is reached.
    ///
    /// Otherwise idle connections dedicated to other clients or hosts could use up the limit.
    func evictOldestIdleConnection(toMakeRoomFor upstream: UpstreamConnection) {
        guard upstream.backend.idleConnections.count >= max(1, self.settings.maxIdleConnections),
            let oldest = self.takeOldestIdleConnection(backend: upstream.backend)
        else { return }
        oldest.close()
    }

    /// Closes the idle connections whose PROXY header names a client that has disconnected.
    func closeDedicatedConnections(addressPair: ProxyProtocolHeader.AddressPair?) {
        for backend in self.backends {
            while let upstream = self.takeIdleConnection(
                backend: backend,
                where: { $0.proxyHeader?.addressPair == addressPair }
            ) {
                upstream.close()
            }
        }
    }
}
