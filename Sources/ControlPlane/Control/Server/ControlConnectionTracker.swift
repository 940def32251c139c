import NIOCore
import NIOPosix
import Synchronization

/// Tracks a server's open connections to enforce its limit and shut them down together.
final class ControlConnectionTracker: Sendable {
    private struct State {
        /// The number of accepted connections that are still open.
        var openCount = 0
        /// The connections whose channel is initialized.
        var channels: [ObjectIdentifier: any Channel] = [:]
        var idle = IdleConnectionEvictionQueue<ObjectIdentifier>()
        /// The open connections that have received a response.
        var connectionsWithResponse: Set<ObjectIdentifier> = []
        /// Evicted connections that have not closed yet.
        var evictedConnections: Set<ObjectIdentifier> = []
        /// The number of responses being produced, which may outlive their connections.
        var pendingResponses = 0
        /// Set at shutdown, and fulfilled when no connection or pending response remains.
        var shutdownPromise: EventLoopPromise<Void>?
    }

    private let maxConnections: Int
    private let limits: ControlConnectionHandler.Limits
    private let skipsProxyHeader: Bool
    private let group: any EventLoopGroup
    private let respond: @Sendable (ControlRequest) async -> ControlResponse
    private let state = Mutex(State())

    init(
        maxConnections: Int,
        limits: ControlConnectionHandler.Limits,
        skipsProxyHeader: Bool = false,
        group: any EventLoopGroup,
        respond: @escaping @Sendable (ControlRequest) async -> ControlResponse
    ) {
        self.maxConnections = maxConnections
        self.limits = limits
        self.skipsProxyHeader = skipsProxyHeader
        self.group = group
        self.respond = respond
    }

    /// Whether another connection can be accepted, if necessary by evicting an idle one.
    var hasCapacity: Bool {
        state.withLock { $0.openCount - $0.evictedConnections.count < maxConnections || !$0.idle.isEmpty }
    }

    /// Starts serving an accepted connection.
    ///
    /// The event loop takes ownership of the descriptor.
    func serveAcceptedSocket(_ descriptor: CInt) {
        let evicted = state.withLock { state -> (any Channel)? in
            state.openCount += 1
            guard state.openCount - state.evictedConnections.count > maxConnections,
                let id = state.idle.popConnectionToEvict()
            else { return nil }
            state.evictedConnections.insert(id)
            return state.channels[id]
        }
        evicted?.pipeline.fireUserInboundEventTriggered(ControlConnectionHandler.EvictionEvent())
        ClientBootstrap(group: group)
            .channelOption(.allowRemoteHalfClosure, value: true)
            .channelInitializer { channel in
                let id = ObjectIdentifier(channel)
                return channel.eventLoop.makeCompletedFuture {
                    let handler = ControlConnectionHandler(limits: self.limits) { request, eventLoop in
                        self.state.withLock { $0.idle.remove(id) }
                        return self.makeResponse(request, on: eventLoop)
                    } onResponseSent: {
                        self.markIdle(id)
                    }
                    if self.skipsProxyHeader {
                        try channel.pipeline.syncOperations.addHandler(ProxyProtocolHeaderSkipper())
                    }
                    try handler.configurePipeline(channel)
                }
            }
            .withConnectedSocket(descriptor)
            .whenComplete { result in
                switch result {
                case .success(let channel): self.register(channel)
                case .failure: self.updateState { $0.openCount -= 1 }
                }
            }
    }

    /// Waits until every accepted connection has received a response, or the timeout passes.
    func waitForResponseOnEachConnection(timeout: Duration) async {
        let deadline = ContinuousClock.now + timeout
        while state.withLock({ $0.openCount > $0.connectionsWithResponse.count }), .now < deadline {
            guard (try? await Task.sleep(for: .milliseconds(10))) != nil else { return }
        }
    }

    /// Closes each connection after its in-flight response, and waits for all to close.
    ///
    /// Call this once, after accepting has stopped. Cancelling the task closes the connections immediately.
    func shutDown() async {
        let shutdownPromise = group.next().makePromise(of: Void.self)
        let channels = state.withLock { state in
            state.shutdownPromise = shutdownPromise
            return Array(state.channels.values)
        }
        for channel in channels { quiesce(channel) }
        // An empty state update completes the shutdown promise if no connection or pending response remains.
        updateState { _ in }
        await withTaskCancellationHandler {
            try? await shutdownPromise.futureResult.get()
        } onCancel: {
            for channel in state.withLock({ $0.channels.values }) { channel.close(promise: nil) }
        }
    }

    private func makeResponse(_ request: ControlRequest, on eventLoop: any EventLoop) -> EventLoopFuture<
        ControlResponse
    > {
        updateState { $0.pendingResponses += 1 }
        let response = eventLoop.makeFutureWithTask { await self.respond(request) }
        response.whenComplete { _ in self.updateState { $0.pendingResponses -= 1 } }
        return response
    }

    private func register(_ channel: any Channel) {
        let isShuttingDown = state.withLock { state in
            state.channels[ObjectIdentifier(channel)] = channel
            state.idle.insert(ObjectIdentifier(channel), hasSentRequest: false)
            return state.shutdownPromise != nil
        }
        if isShuttingDown { quiesce(channel) }
        channel.closeFuture.whenComplete { _ in
            self.updateState { state in
                state.channels[ObjectIdentifier(channel)] = nil
                state.idle.remove(ObjectIdentifier(channel))
                state.evictedConnections.remove(ObjectIdentifier(channel))
                state.connectionsWithResponse.remove(ObjectIdentifier(channel))
                state.openCount -= 1
            }
        }
    }

    /// Makes a connection evictable after a response, until its next request.
    private func markIdle(_ id: ObjectIdentifier) {
        state.withLock { state in
            guard state.channels[id] != nil, !state.evictedConnections.contains(id) else { return }
            state.connectionsWithResponse.insert(id)
            state.idle.insert(id, hasSentRequest: true)
        }
    }

    /// Asks SwiftNIO's handlers to close a connection after any in-flight response.
    private func quiesce(_ channel: any Channel) {
        channel.pipeline.fireUserInboundEventTriggered(ControlConnectionHandler.ShutdownEvent())
        channel.pipeline.fireUserInboundEventTriggered(ChannelShouldQuiesceEvent())
    }

    private func updateState(_ change: (inout State) -> Void) {
        let shutdownPromise = state.withLock { state in
            change(&state)
            return state.openCount == 0 && state.pendingResponses == 0 ? state.shutdownPromise : nil
        }
        shutdownPromise?.succeed()
    }
}
