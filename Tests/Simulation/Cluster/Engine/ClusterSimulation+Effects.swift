@testable import Gossip

extension ClusterSimulation {
    /// How long a request over TCP waits for its response, in microseconds.
    private var patience: Int64 { Int64(scenario.settings.exchangeTimeout.wholeMilliseconds) * 1_000 }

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
                judge.publish(view, by: process, of: self)
                process.view = view
                process.health?.apply(view, now: .microseconds(now), using: &random)
                log { "\(process.identity) sees \(view.summary)" }
            case .load(let member, let report):
                judge.hear(loadOf: member, report, by: process)
                var heard = process.loads[member] ?? SimulatedProcess.ReceivedLoad()
                heard.inFlight = report.inFlight
                for count in report.counts { heard.counts[count.key] = count.inFlight }
                process.loads[member] = heard
            case .opinions(let member, let opinions):
                judge.hear(opinionsOf: member, by: process)
                process.health?.hear(opinions, from: member.name, now: .microseconds(now), using: &random)
                for opinion in opinions { process.opinions[member, default: [:]][opinion.key] = opinion }
            case .gone(let member):
                judge.hear(goneOf: member, by: process)
                process.health?.forget(member.name, now: .microseconds(now), using: &random)
                process.loads[member] = nil
                process.opinions[member] = nil
            case .keep(let decisions):
                judge.keep(decisions, by: process)
                hosts[process.host].kept = decisions
            case .joined: process.isJoined = true
            case .alone, .surveyed, .found, .certificateDigest, .certificates: break
            case .nameTaken(let holder, _): process.holder = holder
            case .outlived(let holder): process.outlivedBy = holder
            case .note(let note):
                figures.count(note)
                log { "\(process.identity) notes \(note)" }
            }
        }
        judge.end(process)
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
            guard let sealed = process.seals?.sealer.packet(payload) else {
                return judge.object("a payload of \(payload.count) bytes cannot be sealed for a packet")
            }
            bytes = sealed
        }
        judge.send(payload, sealed: bytes.count, to: address, by: process)
        figures.packets += 1
        figures.bytes += bytes.count
        figures.packetMax = max(figures.packetMax, bytes.count)
        guard let target = places[address] else { return }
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
            guard let sealed = process.seals?.sealer.request(payload) else {
                return judge.object("a request of \(payload.count) bytes cannot be sealed")
            }
            (bytes, mark) = (sealed.frame, sealed.mark)
        }
        figures.streams += 1
        figures.frameMax = max(figures.frameMax, bytes.count)
        process.requests.updateValue(mark, forKey: id)
        queue.add(.requestFailed(process, id: id), at: now + patience)
        guard let target = places[address], !hosts[process.host].doSendsFail else { return }
        switch network.streamFate(from: process.host, to: target, using: &random) {
        case .blocked: break
        case .refused(let delay): queue.add(.requestFailed(process, id: id), at: now + delay)
        case .through(let delay, let answerDelay):
            let request = SimulatedTCPRequest(
                bytes: bytes,
                requester: process,
                identity: process.identity,
                id: id,
                delay: answerDelay
            )
            queue.add(.request(request, host: target), at: now + delay)
        }
    }

    func receive(_ request: SimulatedTCPRequest, _ happening: SimulationEvent, at host: SimulatedHost) {
        guard let process = host.process else {
            return queue.add(.requestFailed(request.requester, id: request.id), at: now + 200)
        }
        guard host.stop == nil else {
            if host.backlog.count < SimulatedHost.backlogMax { host.backlog.append(happening) }
            return
        }
        var (payload, sender, mark) = (request.bytes, request.identity, SealedMessageID?.none)
        if process.seals != nil {
            guard case .opened(let opened, _, let seal) = process.seals?.opener.request(request.bytes) else {
                return queue.add(.requestFailed(request.requester, id: request.id), at: now + 200)
            }
            (payload, sender, mark) = (opened, seal.sender, seal)
        }
        judge.begin(process, heard: sender, junk: nil)
        figures.steps += 1
        let (answer, effects) = process.machine.answer(now: moment(of: host), request: payload, sender: sender)
        var frame = answer
        if let answer, let mark { frame = process.seals?.sealer.answer(answer, to: mark) }
        perform(effects, of: process)
        figures.frameMax = max(figures.frameMax, frame?.count ?? 0)
        if let frame, let delay = request.delay, network.isStreamOpen(request.requester.host, host.index) {
            let answer = SimulatedTCPResponse(
                bytes: frame,
                requester: request.requester,
                id: request.id,
                sender: process.identity
            )
            queue.add(.answer(answer), at: now + delay)
        }
        beginAnewIfOutlived(process)
    }

    func takeAnswer(_ answer: SimulatedTCPResponse, mark: SealedMessageID?) {
        let process = answer.requester
        var (payload, sender) = (Optional(answer.bytes), Optional(answer.sender))
        if let mark {
            if case .opened(let opened, _, let seal) = process.seals?.opener.answer(answer.bytes, to: mark) {
                (payload, sender) = (opened, seal.sender)
            } else {
                (payload, sender) = (nil, nil)
            }
        }
        step(process, .exchangeEnded(id: answer.id, answer: payload, sender: sender), heard: sender)
    }
}

extension Duration {
    /// The duration in microseconds, rounded up so that timers never fire early.
    var wholeMicroseconds: Int64 {
        let (seconds, attoseconds) = components
        return seconds * 1_000_000 + (attoseconds + 999_999_999_999) / 1_000_000_000_000
    }
}
