import Backends
package import Health
import NIOCore
import Routing
package import Statistics

/// The data plane's side of `single_active`.
extension ProxyServer {
    /// Returns the state of the `single_active` pools, and closes the sessions that their gates no longer allow.
    package func sweepActivePools() async throws -> [ActiveStateMachine.Input] {
        try await self.controlLoop.flatSubmit {
            EventLoopFuture.whenAllSucceed(self.clusterBridge.singleActivePools.map(self.sweep), on: self.controlLoop)
        }.get()
    }

    /// Makes the `single_active` pools follow the gates in `statuses`, which is keyed by pool name.
    package func setActiveStatuses(_ statuses: [String: ActiveStateMachine.Status]) {
        self.controlLoop.execute {
            for pool in self.clusterBridge.singleActivePools {
                pool.setActiveStatus(statuses[pool.sharedPool.settings.name])
            }
        }
    }

    private func sweep(_ supervisor: PoolSupervisor) -> EventLoopFuture<ActiveStateMachine.Input> {
        let (gate, generation): (ActiveGate?, Int) = (supervisor.activeGate, supervisor.backendList.generation)
        let isSettled: Bool = gate?.phase == .open && supervisor.sweptGeneration == generation
        let results: [EventLoopFuture<Bool>] = (isSettled ? [] : self.workers).map { worker in
            worker.eventLoop.submit { worker.perLoopState(of: supervisor.sharedPool)?.sweep(for: gate) ?? false }
        }
        return EventLoopFuture.whenAllSucceed(results, on: self.controlLoop).map { areClear in
            var input: ActiveStateMachine.Input = supervisor.activeInput
            if !areClear.contains(false) {
                (input.onlyBackend, supervisor.sweptGeneration) = (gate?.backend, generation)
            }
            return input
        }
    }
}

extension PerLoopPoolState {
    /// Returns whether this event loop follows the gate and has no sessions on other backends, and closes overdue ones.
    ///
    /// Sessions are matched by pool name, which includes those of removed backends and from before a reload.
    fileprivate func sweep(for gate: ActiveGate?) -> Bool {
        guard let gate, gate.backend != nil, gate == self.snapshot.activeGate else { return false }
        let chosen: SharedBackendState? = self.backendList.backends.first { $0.name == gate.backend }
        func isStray(_ backend: PerLoopBackendState?) -> Bool {
            backend?.shared.poolName == self.settings.name && backend?.shared !== chosen
        }
        let streams: [TCPProxyStream] = self.worker.tcpStreams.streams { $0.lease != nil && isStray($0.backend) }
        let clients: [ClientConnection] = self.worker.clients.connections {
            guard let exchange = $0.exchange, let backend = exchange.backend else { return false }
            return exchange.isInFlight(at: backend.shared) && isStray(backend)
        }
        if gate.phase != .draining {
            for stream in streams { stream.leaveBackend(now: self.worker.now) }
            for client in clients where isStray(client.exchange?.backend) { client.abort(.backendWithdrawn) }
        }
        return streams.isEmpty && clients.isEmpty
    }
}

extension ActiveBackendReport {
    package init(_ status: ActiveStateMachine.Status) {
        self.init()
        (self.backend, self.reason) = (status.choice?.backend, status.choice?.reason.rawValue)
        (self.decider, self.isSwitching) = (status.choice?.decider, status.choice != nil && status.gate.phase != .open)
        self.disagreements = status.disagreements
    }
}
