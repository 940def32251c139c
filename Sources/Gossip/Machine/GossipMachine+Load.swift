import Base

extension GossipMachine {
    /// Health reports that were not repeated for this many refresh periods are dropped.
    private static let opinionPeriods = 10

    /// For this many refresh periods, a directly received health report takes precedence over forwarded ones.
    private static let trustPeriods = 3

    /// How long a health report stays valid without a refresh.
    var opinionLife: Duration { settings.refreshPeriod * Self.opinionPeriods }

    /// Updates and sends this node's load.
    mutating func setOwn(_ report: LoadReport) {
        ownLoad.update(report)
        sendLoad()
    }

    /// Updates this node's health reports.
    ///
    /// They go out with the next load report, or immediately if none was sent recently.
    mutating func setOwn(_ opinions: [HealthReport]) {
        if opinions.count > settings.opinionsMax { note(.limitReached("opinions")) }
        ownLoad.update(opinions, now: time, max: settings.opinionsMax)
        if time - (ownLoad.tickedAt ?? .zero) > settings.refreshPeriod { sendLoad() }
    }

    /// Starts a tick.
    ///
    /// If the set of live members changed, all values are sent so that new members get them.
    private mutating func tick(limit: Int, wantsRelay: Bool) -> [LoadMessage] {
        let isGreeting = greetedVersion != table.livingVersion
        greetedVersion = table.livingVersion
        return ownLoad.tick(
            now: time,
            refreshPeriod: isGreeting ? .zero : settings.refreshPeriod,
            limit: limit,
            wantsRelay: wantsRelay
        )
    }

    /// Sends this node's load and health reports, straight to everybody or through relays.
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

    /// Forwards queued load reports to this node's segment, or to all members in a full mesh.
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

    /// Returns the recent broadcasts that all members support, up to half a packet.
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

    /// Handles a load message from a live member.
    mutating func receive(_ part: LoadMessage, of slot: Int) {
        var part = part
        if let last = table.entries[slot].loadSequence, part.sequence < last { return }
        if table.entries[slot].loadSequence != part.sequence { table.entries[slot].bucketUsesHeard = [] }
        table.entries[slot].loadSequence = part.sequence
        learn(part.protocolNumber, of: slot)
        if !part.report.bucketUses.isEmpty {
            let hash = part.report.bucketUses.reduce(UInt64(0)) {
                HashMixer.combine(HashMixer.combine($0, $1.key.rawValue), $1.microseconds)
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

    mutating func learn(_ protocolNumber: UInt8, of slot: Int) {
        guard table.entries[slot].protocolNumber != protocolNumber else { return }
        table.entries[slot].protocolNumber = protocolNumber
        isViewStale = true
    }

    /// Handles health reports that another member forwarded.
    mutating func receive(_ opinions: [HealthReport], of owner: MemberIdentity) {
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
