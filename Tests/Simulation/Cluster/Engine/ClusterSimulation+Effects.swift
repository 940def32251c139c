@testable import Gossip

extension ClusterSimulation {
    /// How long a request over TCP waits for its response, in microseconds.
    private var timeout: Int64 { Int64(scenario.settings.tcpRequestTimeout.wholeMilliseconds) * 1_000 }

    /// Performs the effects of a machine, as the cluster's runner does.
    func perform(_ effects: [GossipEffect], of process: SimulatedProcess) {
        for effect in effects {
            switch effect {
            case .send(let payload, let address): send(payload, to: address, from: process)
            case .exchange(let id, let address, let request): exchange(id, with: address, request, from: process)
            case .wake(let at):
                process.wakeNumber += 1
                let time = max(at.wholeMicroseconds, now)
                queue.add(.wake(process, number: process.wakeNumber), at: time)
            case .publish(let view):
                checker.publish(view, by: process, of: self)
                process.view = view
                process.health?.apply(view, now: .microseconds(now), using: &random)
                log { "\(process.identity) sees \(view.summary)" }
            case .load(let member, let report):
                checker.hear(loadOf: member, report, by: process)
                var receivedLoad = process.loads[member] ?? SimulatedProcess.ReceivedLoad()
                receivedLoad.inFlight = report.inFlight
                for count in report.backendCounts { receivedLoad.counts[count.key] = count.inFlight }
                process.loads[member] = receivedLoad
            case .healthReports(let member, let healthReports):
                checker.hear(healthReportsOf: member, by: process)
                process.health?.hear(healthReports, from: member.name, now: .microseconds(now), using: &random)
                for healthReport in healthReports {
                    process.healthReports[member, default: [:]][healthReport.key] = healthReport
                }
            case .memberGone(let member):
                checker.hear(goneOf: member, by: process)
                process.health?.forget(member.name, now: .microseconds(now), using: &random)
                process.loads[member] = nil
                process.healthReports[member] = nil
            case .persistOverrides(let overrides):
                checker.keep(overrides, by: process)
                hosts[process.host].savedOverrides = overrides
            case .joined: process.isJoined = true
            case .noPeersFound, .surveyCompleted, .resolved, .certificateDigest, .certificates, .stateCopied: break
            case .nameConflict(let holder, _): process.nameHolder = holder
            case .staleEpoch(let holder): process.supersededBy = holder
            case .log(let note):
                statistics.count(note)
                log { "\(process.identity) notes \(note)" }
            }
        }
        checker.end(process)
    }

    // MARK: Packets

    private func send(_ payload: [UInt8], to address: PeerAddress, from process: SimulatedProcess) {
        let host = hosts[process.host]
        if host.doSendsFail {
            // The failure of a send is an event of its own, which comes after this step.
            if !process.isSendFailureDue { queue.add(.sendFailed(process, address), at: now) }
            process.isSendFailureDue = true
            return
        }
        var bytes = payload
        if process.seals != nil {
            guard let sealed = process.seals?.sealer.sealPacket(payload) else {
                return checker.fail("a payload of \(payload.count) bytes cannot be sealed for a packet")
            }
            bytes = sealed
        }
        checker.send(payload, sealed: bytes.count, to: address, by: process)
        statistics.packets += 1
        statistics.bytes += bytes.count
        statistics.maxPacket = max(statistics.maxPacket, bytes.count)
        guard let target = hostIndices[address] else { return }
        let datagram = Datagram(bytes: bytes, sender: process.identity, source: host.address)
        if attack.isWatching { attack.watch(datagram, to: target) }
        for delay in network.arrivals(from: host.index, to: target, using: &random) {
            queue.add(.datagram(datagram, host: target), at: now + delay)
        }
    }

    // MARK: Requests over TCP

    private func exchange(
        _ id: UInt64,
        with address: PeerAddress,
        _ payload: [UInt8],
        from process: SimulatedProcess
    ) {
        var bytes = payload
        var mark: SealedMessageID?
        if process.seals != nil {
            guard let sealed = process.seals?.sealer.sealRequest(payload) else {
                return checker.fail("a request of \(payload.count) bytes cannot be sealed")
            }
            (bytes, mark) = (sealed.frame, sealed.mark)
        }
        statistics.streams += 1
        statistics.maxFrame = max(statistics.maxFrame, bytes.count)
        process.requests.updateValue(mark, forKey: id)
        queue.add(.requestFailed(process, id: id), at: now + timeout)
        guard let target = hostIndices[address], !hosts[process.host].doSendsFail else { return }
        let outcome = network.connectionOutcome(from: process.host, to: target, using: &random)
        log { "\(process.identity) connects to host \(target): \(outcome)" }
        switch outcome {
        case .blocked: break
        case .refused(let delay): queue.add(.requestFailed(process, id: id), at: now + delay)
        case .delivered(let delay, let responseDelay):
            let request = SimulatedTCPRequest(
                bytes: bytes,
                requester: process,
                identity: process.identity,
                id: id,
                delay: responseDelay
            )
            queue.add(.request(request, host: target), at: now + delay)
        }
    }

    func receive(_ request: SimulatedTCPRequest, _ event: SimulationEvent, at host: SimulatedHost) {
        guard let process = host.process else {
            return queue.add(.requestFailed(request.requester, id: request.id), at: now + 200)
        }
        guard host.stop == nil else {
            if host.backlog.count < SimulatedHost.maxBacklog { host.backlog.append(event) }
            return
        }
        var (payload, sender, mark) = (request.bytes, request.identity, SealedMessageID?.none)
        if process.seals != nil {
            guard case .opened(let opened, _, let seal) = process.seals?.opener.openRequest(request.bytes) else {
                return queue.add(.requestFailed(request.requester, id: request.id), at: now + 200)
            }
            (payload, sender, mark) = (opened, seal.sender, seal)
        }
        checker.begin(process, receivedFrom: sender, junk: nil)
        statistics.steps += 1
        let (response, effects) = process.machine.respond(now: moment(of: host), request: payload, sender: sender)
        var frame = response
        if let response, let mark { frame = process.seals?.sealer.sealResponse(response, to: mark) }
        perform(effects, of: process)
        statistics.maxFrame = max(statistics.maxFrame, frame?.count ?? 0)
        if let frame, let delay = request.delay, network.isStreamOpen(request.requester.host, host.index) {
            let response = SimulatedTCPResponse(
                bytes: frame,
                requester: request.requester,
                id: request.id,
                sender: process.identity
            )
            queue.add(.response(response), at: now + delay)
        }
        restartIfEpochIsStale(process)
    }

    func takeResponse(_ response: SimulatedTCPResponse, mark: SealedMessageID?) {
        let process = response.requester
        var (payload, sender) = (Optional(response.bytes), Optional(response.sender))
        if let mark {
            if case .opened(let opened, _, let seal) = process.seals?.opener.openResponse(response.bytes, to: mark) {
                (payload, sender) = (opened, seal.sender)
            } else {
                (payload, sender) = (nil, nil)
            }
        }
        step(process, .exchangeEnded(id: response.id, response: payload, sender: sender), receivedFrom: sender)
    }
}

extension Duration {
    /// The duration in microseconds, rounded up so that timers never fire early.
    var wholeMicroseconds: Int64 {
        let (seconds, attoseconds) = components
        return seconds * 1_000_000 + (attoseconds + 999_999_999_999) / 1_000_000_000_000
    }
}
