import ApusConfiguration
import Backends
import EventLoops
import NIOConcurrencyHelpers
import NIOCore

/// Binding the listeners, and accepting on them once the node can serve.
extension ProxyServer {
    /// Binds all listeners; clients wait in the kernel's queues until ``beginAccepting()``.
    ///
    /// - Throws: ``ListeningSocket/Failure`` for a listener that cannot be bound; those bound before it are closed.
    package func bindListeners() async throws {
        do {
            let configuration = self.state.withLockedValue { $0.configuration }
            try self.listenerResources.loadResources(for: configuration)
            self.quicSharedState.setKeys(try self.quicSharedState.readKeys(for: configuration))
            for listener in configuration.listeners {
                let bound = try self.listenerOpener.bind(listener)
                self.state.withLockedValue { $0.boundListeners += bound }
            }
        } catch {
            await self.stopAccepting()
            throw error
        }
    }

    package func start() async {
        let supervisors = self.state.withLockedValue { $0.supervisors }
        // This cannot fail, because the control loop runs until the node exits.
        try? await self.controlLoop.submit {
            for supervisor in supervisors { supervisor.start() }
            if self.supervisorFactory.dependencies.isClustered { self.clusterBridge.start(on: self.controlLoop) }
        }.get()
    }

    /// Starts accepting on all listeners; must not overlap with a reload.
    ///
    /// - Throws: The error from registering a listener with its event loop, after closing all listeners.
    package func beginAccepting() async throws {
        do {
            for index in self.state.withLockedValue({ $0.listeners.indices }) { try await self.resume(at: index) }
            self.state.withLockedValue { $0.isAccepting = true }
            try await self.openBoundListeners()
        } catch {
            await self.stopAccepting()
            throw error
        }
    }

    /// Opens the listeners that ``bindListeners()`` has bound.
    func openBoundListeners() async throws {
        defer { self.state.withLockedValue { $0.openingListener = nil } }
        while let bound = self.state.withLockedValue({ $0.takeBoundListener() }) { try await self.open(bound) }
    }

    /// Opens and records a listener, but closes it again if shutdown has started.
    ///
    /// Before ``beginAccepting()``, the listener stays paused.
    func open(_ bound: BoundListener) async throws {
        let (index, isAccepting): (Int, Bool) = self.state.withLockedValue { ($0.listeners.count, $0.isAccepting) }
        let paused: OpenListener = try await self.listenerOpener.openPaused(bound)
        let open: OpenListener = isAccepting ? try await self.listenerOpener.resume(paused, at: index) : paused
        let isClosing: Bool = self.state.withLockedValue { state in
            state.openingListener = nil
            if !state.isClosing { state.listeners.append(open) }
            return state.isClosing
        }
        if isClosing { await open.close { _ = await self.pingWorkers() } }
    }

    /// Starts accepting on a listener that a reload during startup has left paused.
    private func resume(at index: Int) async throws {
        // Taking the acceptor keeps a concurrent shutdown from closing the socket twice.
        let paused: OpenListener? = self.state.withLockedValue { state in
            guard state.listeners[index].acceptor is PausedAcceptor else { return nil }
            defer { state.listeners[index].acceptor = nil }
            return state.listeners[index]
        }
        guard let paused else { return }
        let open: OpenListener = try await self.listenerOpener.resume(paused, at: index)
        let isClosing: Bool = self.state.withLockedValue { state in
            if !state.isClosing { state.listeners[index] = open }
            return state.isClosing
        }
        if isClosing { await open.close { _ = await self.pingWorkers() } }
    }
}
