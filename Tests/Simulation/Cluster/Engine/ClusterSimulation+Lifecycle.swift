import Base

@testable import Gossip

extension ClusterSimulation {
    /// Starts a process on a host.
    ///
    /// A nil `epoch` uses the host's wall clock.
    func begin(_ index: Int, epoch: UInt64? = nil) {
        let host = hosts[index]
        guard host.process == nil else { return }
        let moment = moment(of: host)
        let identity = MemberIdentity(name: host.name, epoch: epoch ?? moment.wallMilliseconds)
        host.processCount += 1
        let metadata = MemberMetadata(
            host: "h\(index)",
            instance: UInt16(index),
            zone: "z\(index % 3)",
            version: "1",
            isReady: true
        )
        var settings = scenario.settings
        settings.maxUDPPayloadBytes = min(
            settings.maxUDPPayloadBytes,
            GossipPacketEncryptor.maxUDPPayloadBytes(senderName: host.name)
        )
        let machine = GossipStateMachine(
            localIdentity: identity,
            address: host.address,
            metadata: metadata,
            settings: settings,
            seed: random.next()
        )
        let process = SimulatedProcess(
            host: index,
            identity: identity,
            metadata: metadata,
            machine: machine,
            begunAt: now
        )
        if scenario.isSealed {
            process.seals = SimulatedSealing(own: identity, ring: SimulatedSealing.ring(keyNumbers), settings: settings)
        }
        process.fillLoad(scenario, using: &random)
        host.process = process
        beginHealth(process)
        checker.begin(process)
        log { "\(identity) begins" }
        if !host.savedOverrides.isEmpty { step(process, .restoreOverrides(host.savedOverrides)) }
        step(process, .start(seeds: scenario.seeds.map(SimulatedHost.address)))
        if let interval = scenario.interval {
            // With odd seeds, the hosts' clocks are synchronized, so their reports are aligned.
            let phase = Int64(random.nextIntBelow(Int(interval)))
            let delay = scenario.seed.isMultiple(of: 2) ? phase : (interval - now % interval + phase / 50) % interval
            queue.add(.tick(process), at: now + delay)
        }
    }

    /// Kills a process.
    func end(_ process: SimulatedProcess) {
        guard process.lifecycle != .ended else { return }
        log { "\(process.identity) ends" }
        process.lifecycle = .ended
        hosts[process.host].process = nil
        checker.end(lifeOf: process, of: self)
    }

    /// A process leaves the cluster, and ends soon afterwards.
    func leave(_ index: Int) {
        guard let process = hosts[index].running, hosts[index].stop == nil else { return }
        checker.leave(process, of: self)
        step(process, .leave)
        process.lifecycle = .left
        queue.add(.end(process), at: now + Self.lingering)
    }

    /// A host is stopped for a while: its timers do not fire, and arriving packets wait.
    func stop(_ index: Int, for duration: Int64) {
        let host = hosts[index]
        host.stops += 1
        host.stop = host.stops
        log { "host \(index) stops for \(duration / 1_000) ms" }
        queue.add(.resume(host: index, stop: host.stops), at: now + duration)
    }

    func resume(_ host: SimulatedHost, stop: Int) {
        guard host.stop == stop else { return }
        host.stop = nil
        log { "host \(host.index) goes on with \(host.backlog.count) things that waited" }
        var waiting = host.backlog
        host.backlog = []
        // The event loop may process packets or timers first.
        if random.nextIntBelow(2) == 0 {
            waiting = waiting.filter(\.isTimer) + waiting.filter { !$0.isTimer }
        } else {
            waiting = waiting.filter { !$0.isTimer } + waiting.filter(\.isTimer)
        }
        for (index, event) in waiting.enumerated() { queue.add(event, at: now + Int64(index) * 5) }
    }

    /// Restarts a process with a new epoch if the cluster knows a later one for its name, as the real runner does.
    func restartIfEpochIsStale(_ process: SimulatedProcess) {
        guard let holder = process.supersededBy, process.lifecycle == .running else { return }
        let host = hosts[process.host]
        let epoch = max(moment(of: host).wallMilliseconds, holder.epoch + 1)
        end(process)
        begin(host.index, epoch: epoch)
    }
}

extension SimulationEvent {
    /// Whether the event originates in the process rather than the network.
    var isTimer: Bool {
        switch self {
        case .wake, .tick, .backends, .requestFailed: true
        default: false
        }
    }
}
