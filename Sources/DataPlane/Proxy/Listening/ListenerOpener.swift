import ApusConfiguration
import Backends
import Base
import Certificates
import EventLoops
import Glibc
import Logging
import NIOCore
import Systemd

/// Binds or adopts the sockets of listeners, and starts accepting on them.
struct ListenerOpener: Sendable {
    /// The sockets that systemd passed.
    let inheritedSockets: [InheritedSocket]
    /// The inherited sockets that can serve HTTP/3, by name.
    private let inheritedQUICSockets: [String: [QUICSockets]]
    private let resources: NodeWideListenerResources
    private let quicSharedState: QUICSharedState
    private let acceptState: SharedSocketAcceptState
    private let sharedSocketPolicy: SharedSocketAcceptPolicy
    private let workers: [Worker]
    private let logger: Logger

    init(
        inheritedSockets: [InheritedSocket],
        resources: NodeWideListenerResources,
        quicSharedState: QUICSharedState,
        acceptState: SharedSocketAcceptState,
        sharedSocketPolicy: SharedSocketAcceptPolicy,
        workers: [Worker],
        logger: Logger
    ) {
        (self.inheritedSockets, self.inheritedQUICSockets) = (
            inheritedSockets, QUICSockets.groupsByName(of: inheritedSockets)
        )
        (self.acceptState, self.sharedSocketPolicy) = (acceptState, sharedSocketPolicy)
        (self.resources, self.quicSharedState, self.workers, self.logger) = (
            resources, quicSharedState, workers, logger
        )
    }

    /// Adopts the listener's sockets from systemd, or else binds its address.
    ///
    /// `closingSockets` holds the sockets that the reload is about to close, which may still be bound to the port. Throws
    /// ``ListeningSocket/Failure`` or a route error, leaving nothing open.
    func bind(_ listener: Listener, sharingPortWith closingSockets: SocketsClosingOnReload = SocketsClosingOnReload())
        throws
        -> [BoundListener]
    {
        var bound: [BoundListener] = []
        let tls = try listener.tls.map { try ListenerTLS($0, issuedCertificates: self.resources.issuedCertificates) }
        let concurrencyLimits = ListenerConcurrencyLimits(listener)
        let isUDP = listener.udpSessionLimits != nil
        let kind: InheritedSocket.Kind = isUDP ? .datagram : .stream
        do {
            for inherited in self.inheritedSockets where inherited.matches(listener) {
                bound.append(
                    try self.makeBoundListener(
                        listener,
                        tls: tls,
                        concurrencyLimits: concurrencyLimits,
                        on: try ListeningSocket.adopt(inherited)
                    )
                )
            }
            if bound.isEmpty {
                guard let address = listener.address else {
                    throw ListeningSocket.Failure(
                        address: "socket \(listener.systemdSocketName ?? "")",
                        systemCall: "systemd passed no such \(kind) socket, and the listener has no address",
                        errno: ENOENT
                    )
                }
                let (socket, quic) = try self.openSockets(of: listener, at: address, sharingPortWith: closingSockets)
                bound.append(
                    try self.makeBoundListener(listener, tls: tls, concurrencyLimits: concurrencyLimits, on: socket)
                )
                bound[0].quicSockets = quic
            } else {
                bound[0].quicSockets = try self.bindQUIC(
                    for: listener,
                    at: bound[0].socket.localAddress,
                    isInherited: true
                )
            }
        } catch {
            for one in bound { one.socket.close() }
            guard var failure = error as? ListeningSocket.Failure else { throw error }
            failure.listenerName = listener.name
            throw failure
        }
        return bound
    }

    /// Opens a listener's socket, and its HTTP/3 sockets on the same port.
    ///
    /// An ephemeral TCP port may be in use for UDP, so up to `attempts` other ports are tried.
    private func openSockets(
        of listener: Listener,
        at address: Endpoint,
        sharingPortWith closingSockets: SocketsClosingOnReload,
        attempts: Int = 8
    ) throws -> (ListeningSocket, [QUICSockets]) {
        let socket =
            listener.udpSessionLimits != nil
            ? try DatagramSocket.reservePort(address) : try closingSockets.openSocketSharingPort(at: address)
        do {
            return (socket, try self.bindQUIC(for: listener, at: socket.localAddress, isInherited: false))
        } catch {
            socket.close()
            guard case .ip(_, port: 0) = address, attempts > 0 else { throw error }
            return try self.openSockets(
                of: listener,
                at: address,
                sharingPortWith: closingSockets,
                attempts: attempts - 1
            )
        }
    }

    private func makeBoundListener(
        _ listener: Listener,
        tls: ListenerTLS?,
        concurrencyLimits: ListenerConcurrencyLimits,
        on socket: ListeningSocket
    ) throws -> BoundListener {
        do {
            let host = Endpoint(socket.localAddress).hostHeader
            let settings = try ListenerSettings(
                listener,
                fallbackHost: host,
                tls: tls,
                limits: self.resources.sharedResources(concurrencyLimits),
                loopIdentity: self.resources.cdnLoopID
            )
            return BoundListener(listener: listener, socket: socket, settings: settings)
        } catch {
            socket.close()
            throw error
        }
    }

    /// Adds a listener to the event loops without accepting, and closes its socket on failure.
    func openPaused(_ bound: BoundListener) async throws -> OpenListener {
        do {
            return OpenListener(
                name: bound.listener.name,
                configuration: bound.listener,
                isSocketInherited: bound.socket.isInheritedFromSystemd,
                address: bound.socket.localAddress,
                tls: bound.settings.tls,
                routes: bound.settings.routes,
                concurrencyLimits: bound.settings.concurrencyLimits,
                acceptor: PausedAcceptor(bound: bound),
                dispatchers: try await self.makeDispatchers(of: bound)
            )
        } catch {
            bound.socket.close()
            throw error
        }
    }

    /// Starts accepting on a paused listener, and closes its socket on failure.
    ///
    /// `listenerIndex` is the listener's position among the open ones.
    func resume(_ listener: OpenListener, at listenerIndex: Int) async throws -> OpenListener {
        guard let bound = (listener.acceptor as? PausedAcceptor)?.bound else { return listener }
        var open: OpenListener = listener
        do {
            open.acceptor = try await self.startAcceptor(of: bound, at: listenerIndex, dispatchers: open.dispatchers)
        } catch {
            bound.socket.close()
            throw error
        }
        let metadata: Logger.Metadata = ["listener": "\(open.name)", "address": "\(Endpoint(open.address).text)"]
        self.logger.notice("listening", metadata: metadata)
        if bound.socket.usesIPFreeBind {
            self.logger.warning("listen address is not assigned to this host yet", metadata: metadata)
        }
        open.quicAcceptors =
            await self.startQUIC(on: bound.quicSockets, listenerName: open.name, dispatchers: open.dispatchers)
        return open
    }

    /// Adds the listener to all event loops.
    private func makeDispatchers(of bound: BoundListener) async throws -> [ConnectionDispatcher] {
        var dispatchers: [ConnectionDispatcher] = []
        for worker in self.workers {
            let dispatcher = ConnectionDispatcher(
                worker: worker,
                listener: PerLoopListenerState(ListenerSnapshot(bound.settings))
            )
            dispatchers.append(dispatcher)
            try await worker.eventLoop.submit { worker.add(dispatcher.listener) }.get()
        }
        return dispatchers
    }

    private func startAcceptor(of bound: BoundListener, at listenerIndex: Int, dispatchers: [ConnectionDispatcher])
        async throws
        -> any ConnectionAcceptor
    {
        let errorLogger = AcceptErrorLogger(listenerName: bound.listener.name, logger: self.logger)
        if let sessions = bound.settings.udpSessionSettings {
            return try await DatagramAcceptor.start(
                bound,
                settings: sessions,
                dispatchers: dispatchers,
                errorLogger: errorLogger
            )
        }
        if bound.socket.isInheritedFromSystemd {
            return try InheritedSocketAcceptor.start(
                bound.socket,
                dispatchers: dispatchers,
                connectionLimiter: bound.settings.concurrencyLimits.connectionLimiter,
                acceptState: self.acceptState,
                policy: self.sharedSocketPolicy,
                errorLogger: errorLogger
            )
        }
        // Spread the listeners' acceptors across the event loops.
        let index = listenerIndex % dispatchers.count
        return try await SocketAcceptor.start(
            bound.socket,
            onLoopOf: dispatchers[index],
            dispatchers: dispatchers,
            errorLogger: errorLogger
        )
    }

    // MARK: HTTP/3

    /// Returns a listener's HTTP/3 sockets: bound to its first TCP address, or inherited from systemd by name.
    ///
    /// Throws ``ListeningSocket/Failure``.
    func bindQUIC(for listener: Listener, at address: SocketAddress, isInherited: Bool) throws -> [QUICSockets] {
        guard listener.isHTTP3Enabled else { return [] }
        do {
            guard isInherited else { return [try QUICSockets.open(address, count: self.workers.count)] }
            let selected = self.inheritedSockets.filter {
                $0.isSelected(bySocketSetting: listener.systemdSocketName, listenerAddress: listener.address)
            }
            let ports = self.inheritedQUICSockets.values.joined().filter { port in
                selected.contains { $0.descriptor == port.descriptors.first }
            }
            if !ports.isEmpty { return ports }
            throw ListeningSocket.Failure(
                address: "socket \(listener.systemdSocketName ?? "")",
                systemCall:
                    "'http3' is set, but systemd passed no UDP socket for this listener; see apus-http3.socket",
                errno: ENOENT
            )
        } catch var failure as ListeningSocket.Failure {
            failure.listenerName = listener.name
            throw failure
        }
    }

    func startQUIC(on socketGroups: [QUICSockets], listenerName: String, dispatchers: [ConnectionDispatcher]) async
        -> [QUICAcceptor]
    {
        var acceptors: [QUICAcceptor] = []
        for sockets in socketGroups {
            acceptors.append(
                await QUICAcceptor.start(
                    sockets,
                    dispatchers: dispatchers,
                    shared: self.quicSharedState,
                    acceptState: self.acceptState,
                    logger: self.logger
                )
            )
            let address = Endpoint(sockets.address).text
            self.logger.notice("serving HTTP/3", metadata: ["listener": "\(listenerName)", "address": "\(address)"])
        }
        return acceptors
    }

}
