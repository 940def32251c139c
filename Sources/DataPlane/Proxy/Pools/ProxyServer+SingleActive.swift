import Backends
import EventLoops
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
        let formerNames: [String] = supervisor.activeStatus?.formerNames ?? []
        let isSettled: Bool = gate?.phase == .open && supervisor.sweptGeneration == generation
        let results: [EventLoopFuture<Bool>] = (isSettled ? [] : self.workers).map { worker in
            worker.eventLoop.submit {
                worker.perLoopState(of: supervisor.sharedPool)?.sweep(
                    for: gate,
                    generation: generation,
                    formerNames: formerNames
                ) ?? false
            }
        }
        return EventLoopFuture.whenAllSucceed(results, on: self.controlLoop).map { areClear in
            var input: ActiveStateMachine.Input = supervisor.activeInput
            if !areClear.contains(false) {
                (input.onlyBackend, supervisor.sweptGeneration) = (gate?.target, generation)
            }
            return input
        }
    }
}

extension PerLoopPoolState {
    /// Returns whether this event loop follows the gate and has no sessions on other backends, and closes overdue ones.
    ///
    /// Sessions are matched by pool name, which includes those of removed backends and from before a reload. TCP sessions
    /// on the active server move to its current name.
    fileprivate func sweep(for gate: ActiveGate?, generation: Int, formerNames: [String]) -> Bool {
        guard let gate, gate.backend != nil, gate == self.snapshot.activeGate, self.backendList.generation == generation
        else { return false }
        let names: [String] =
            [self.settings.name]
            + formerNames.filter { name in !self.worker.pools.contains { $0.settings.name == name } }
        let index: Int? = self.backendList.index(of: gate)
        let chosen: SharedBackendState? = index.map { self.backendList.backends[$0] }
        func isStray(_ backend: PerLoopBackendState?) -> Bool {
            guard let backend = backend?.shared, backend !== chosen, names.contains(backend.poolName) else {
                return false
            }
            return backend.endpoint != chosen?.endpoint
                && !backend.addresses.contains { chosen?.hasAddress($0) == true }
        }
        var streams: [TCPProxyStream] = []
        for stream in self.worker.tcpStreams.streams(where: {
            $0.lease != nil && names.contains($0.backend?.shared.poolName ?? "")
        }) {
            if isStray(stream.backend) {
                streams.append(stream)
            } else if let index {
                // The session may predate the setting.
                stream.requireLease(gate.lease)
                if stream.backend?.shared !== chosen { stream.moveLease(to: self.backends[index], of: self) }
            }
        }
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

extension TCPProxyStream {
    /// Lets the stream write to its backend only while the lease of its pool's gate is valid.
    func requireLease(_ lease: ActiveLease?) {
        guard let lease else { return }
        self.backendSide?.connection.requirePermit(
            WritePermit(isValid: { lease.isValid(now: BootClock.now) }, isResumable: { lease.isResumable })
        )
    }

    /// The access log's `cause` if the stream failed because its pool lacks a quorum.
    var quorumCause: String? {
        switch self.stats.failureReason {
        case .noBackend, .backendWithdrawn, .queueTimeout, .queueFull:
            self.pool?.current.snapshot.activeGate?.lacksQuorum == true
                ? "too few hosts or servers respond for single_active.quorum" : nil
        default: nil
        }
    }
}

extension ActiveBackendReport {
    package init(_ status: ActiveStateMachine.Status) {
        self.init()
        (self.backend, self.reason) = (status.gate.backend, status.choice?.reason.rawValue)
        (self.decider, self.isSwitching) = (status.choice?.decider, status.gate.isSwitching)
        (self.disagreements, self.nonparticipants) = (status.disagreements, status.nonparticipants)
        var quorum: Quorum? = status.spareHosts.map { $0 == 0 ? .noSpareHost : .redundant }
        for case .tooFewWitnesses in status.risks { quorum = .tooFewWitnesses }
        if status.missingQuorum != nil { quorum = .lost }
        self.quorum = quorum?.rawValue
        self.warnings = [status.missingQuorum].compactMap(\.self) + status.warnings
        self.notes = status.risks.map(\.description)
    }
}
