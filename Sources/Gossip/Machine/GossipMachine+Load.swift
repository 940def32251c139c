import Base

extension GossipMachine {
    /// Opinions that were not repeated for this many refresh periods are dropped.
    private static let opinionPeriods = 10

    /// For this many refresh periods an opinion received from the member itself is not replaced by one that another member passed
    /// on.
    private static let trustPeriods = 3

    /// How long an opinion is valid after it was last stated.
    var opinionLife: Duration { settings.refreshPeriod * Self.opinionPeriods }

    /// Takes in this node's load, and sends it.
    mutating func setOwn(_ report: LoadReport) {
        ownLoad.update(report)
        sendLoad()
    }

    /// Takes in this node's opinions; they are sent with the next load report, or at once where there was none lately.
    mutating func setOwn(_ opinions: [Opinion]) {
        if opinions.count > settings.opinionsMax { note(.limitReached("opinions")) }
        ownLoad.update(opinions, now: time, max: settings.opinionsMax)
        if time - (ownLoad.tickedAt ?? .zero) > settings.refreshPeriod { sendLoad() }
    }

    /// Begins a tick; when the set of living members has changed, everything is sent, for the new ones.
    private mutating func tick(limit: Int, wantsRelay: Bool) -> [LoadPart] {
        let isGreeting = greetedVersion != table.livingVersion
        greetedVersion = table.livingVersion
        return ownLoad.tick(
            now: time,
            refreshPeriod: isGreeting ? .zero : settings.refreshPeriod,
            limit: limit,
            wantsRelay: wantsRelay
        )
    }

    /// Sends this node's load and opinions, straight to everybody or through relays.
    private mutating func sendLoad() {
        guard life == .running, taken == nil else { return }
        if table.living.count + 1 > settings.meshMax {
            sendLoadThroughRelays()
        } else if !table.living.isEmpty {
            sendLoadToAll()
        }
        handOn()
    }

    private mutating func sendLoadToAll() {
        let echoes = takeEchoes()
        let parts = tick(limit: settings.payloadMax - 1 - echoes.count, wantsRelay: false)
        let relays = relaysForParted(tick: ownLoad.sequence)
        for (index, part) in parts.enumerated() {
            var writer = PayloadWriter(limit: settings.payloadMax)
            if index == 0 { _ = writer.append(message: echoes) }
            let beginning = writer
            writer.load(part)
            for slot in table.living where !relays.contains(slot) {
                effects.append(.send(payload: writer.bytes, to: table.entries[slot].address))
            }
            guard !relays.isEmpty else { continue }
            var (asking, relayed) = (beginning, part)
            relayed.wantsRelay = true
            asking.load(relayed)
            for slot in relays { effects.append(.send(payload: asking.bytes, to: table.entries[slot].address)) }
        }
    }

    private mutating func sendLoadThroughRelays() {
        relayPlan.update(table)
        let envelope = own.name.utf8.count + 24
        let parts = tick(limit: settings.payloadMax - envelope, wantsRelay: true)
        let relays = relayPlan.relays(tick: ownLoad.sequence)
        for part in parts {
            var writer = PayloadWriter(limit: settings.payloadMax)
            writer.load(part)
            for slot in relays {
                if slot == 0 {
                    keepForSegment(writer.bytes)
                } else {
                    send(writer, to: table.entries[slot].address)
                }
            }
        }
    }

    private mutating func keepForSegment(_ payload: [UInt8]) {
        guard var reader = PayloadReader(payload), reader.next() != nil else { return }
        _ = relayBatch.add(reader.body, of: own)
    }

    /// Forwards the load reports that other members sent to this node for its segment; for everybody where there are no segments.
    private mutating func handOn() {
        let payloads = relayBatch.take(limit: settings.payloadMax)
        guard !payloads.isEmpty else { return }
        relayPlan.update(table)
        let receivers = table.living.count + 1 > settings.meshMax ? relayPlan.neighbours : table.living
        for payload in payloads {
            for slot in receivers {
                effects.append(.send(payload: payload, to: table.entries[slot].address))
            }
        }
    }

    /// The messages that were just broadcast, as far as all members understand them and they take no more than half a packet.
    private mutating func takeEchoes() -> [UInt8] {
        guard !echoes.isEmpty else { return [] }
        var bytes: [UInt8] = []
        let common = table.commonProtocol
        for echo in echoes where echo.protocolNumber <= common {
            if bytes.count + echo.message.count <= settings.payloadMax / 2 { bytes += echo.message }
        }
        echoes = []
        return bytes
    }

    /// Takes in a part of a living member's load.
    mutating func receive(_ part: LoadPart, of slot: Int) {
        var part = part
        if let last = table.entries[slot].loadSequence, part.sequence < last { return }
        if table.entries[slot].loadSequence != part.sequence { table.entries[slot].bucketUsesHeard = [] }
        table.entries[slot].loadSequence = part.sequence
        learn(part.protocolNumber, of: slot)
        if !part.report.bucketUses.isEmpty {
            let hash = part.report.bucketUses.reduce(UInt64(0)) {
                Mixing.combine(Mixing.combine($0, $1.key.rawValue), $1.microseconds)
            }
            if table.entries[slot].bucketUsesHeard.contains(hash) {
                part.report.bucketUses = []
            } else {
                table.entries[slot].bucketUsesHeard.append(hash)
            }
        }
        let identity = table.entries[slot].identity
        effects.append(.load(from: identity, part.report))
        guard !part.opinions.isEmpty else { return }
        _ = table.entries[slot].opinions.receive(part.opinions, now: time, max: settings.opinionsMax, after: nil)
        effects.append(.opinions(from: identity, part.opinions))
    }

    /// Takes in a member's protocol number.
    mutating func learn(_ protocolNumber: UInt8, of slot: Int) {
        guard table.entries[slot].protocolNumber != protocolNumber else { return }
        table.entries[slot].protocolNumber = protocolNumber
        isViewStale = true
    }

    /// Takes in a member's opinions that another member passed on.
    mutating func receive(_ opinions: [Opinion], of owner: MemberIdentity) {
        guard let slot = table.slot(of: owner.name), slot > 0, table.entries[slot].isLiving,
            table.entries[slot].identity == owner
        else { return }
        let newer = table.entries[slot].opinions.receive(
            opinions,
            now: time,
            max: settings.opinionsMax,
            after: settings.refreshPeriod * Self.trustPeriods
        )
        if !newer.isEmpty { effects.append(.opinions(from: owner, newer)) }
    }
}
