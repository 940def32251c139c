/// One packet's worth of a member's load and health reports.
struct LoadMessage: Sendable, Equatable {
    /// The sender's protocol number, from 1 to 128; see ``GossipProtocol``.
    var protocolNumber = GossipProtocol.current
    /// The number of the gossip interval, shared by all load messages sent in that interval.
    var sequence: UInt64
    /// Whether the receiver should forward this message to its group of members; see ``RelayPlan``.
    var wantsRelay = false
    /// The request counts and rates that changed or are due for a periodic resend.
    var report = LoadReport()
    /// The health reports that changed or are due to be repeated.
    var healthReports: [HealthReport] = []
}

extension PayloadWriter {
    /// Appends the local node's load message and returns whether it fit.
    @discardableResult
    mutating func load(_ part: LoadMessage) -> Bool {
        let mark = beginMessage(.load)
        writeByte((part.wantsRelay ? 1 : 0) | (part.protocolNumber - GossipProtocol.first) << 1)
        writeVarint(part.sequence)
        writeVarint(UInt64(part.report.inFlight))
        writeVarint(UInt64(part.report.connections))
        writeVarint(UInt64(part.report.accepted))
        writeVarint(UInt64(part.report.rates.count))
        for rate in part.report.rates {
            writeFixed64(rate.key.rawValue)
            writeVarint(UInt64(rate.milliPerSecond))
        }
        writeVarint(UInt64(part.report.counts.count))
        for count in part.report.counts {
            writeFixed64(count.key.rawValue)
            writeVarint(UInt64(count.inFlight))
        }
        let hasClients = !part.report.clientCounts.isEmpty
        healthReports(part.healthReports, isLast: part.report.bucketUses.isEmpty && !hasClients)
        bucketUses(part.report.bucketUses, isLast: !hasClients)
        if hasClients { clientCounts(part.report.clientCounts) }
        return end(mark)
    }

    /// Appends per-client connection counts.
    ///
    /// Older releases stop reading before this field.
    private mutating func clientCounts(_ counts: [LoadReport.ClientCount]) {
        writeVarint(UInt64(counts.count))
        for count in counts {
            writeFixed64(count.key.rawValue)
            writeVarint(count.encoded)
        }
    }

    /// Appends the member's rate limit bucket usage.
    ///
    /// An empty trailing list is omitted.
    private mutating func bucketUses(_ uses: [LoadReport.BucketUse], isLast: Bool) {
        guard !uses.isEmpty || !isLast else { return }
        writeVarint(UInt64(uses.count))
        for use in uses {
            writeFixed64(use.key.rawValue)
            writeVarint(use.microseconds)
        }
    }

    /// Appends the unchanged body of another member's load message and returns whether it fit.
    @discardableResult
    mutating func relayedLoad(origin: MemberIdentity, body: [UInt8]) -> Bool {
        let mark = beginMessage(.relayedLoad)
        writeString(origin.name)
        writeVarint(origin.epoch)
        writeBytes(body[...])
        return end(mark)
    }

    /// Appends a member's health reports to a state transfer and returns whether they fit.
    mutating func healthReports(_ healthReports: [HealthReport], of owner: MemberIdentity) -> Bool {
        let mark = beginMessage(.healthReports)
        writeString(owner.name)
        writeVarint(owner.epoch)
        self.healthReports(healthReports, isLast: true)
        return end(mark)
    }

    /// Appends a list of health reports.
    ///
    /// `isLast` is true if no other field follows.
    private mutating func healthReports(_ healthReports: [HealthReport], isLast: Bool) {
        writeVarint(UInt64(healthReports.count))
        for healthReport in healthReports {
            writeFixed64(healthReport.key.rawValue)
            writeVarint(UInt64(healthReport.streak) << 1 | (healthReport.isUp ? 1 : 0))
            writeVarint(UInt64(healthReport.ageMilliseconds))
        }
        upTimes(healthReports, isLast: isLast)
    }

    /// Appends the backend uptime of each health report, unless none has one and no field follows.
    ///
    /// Older releases stop reading before this field and those after it.
    private mutating func upTimes(_ healthReports: [HealthReport], isLast: Bool) {
        guard !isLast || healthReports.contains(where: { $0.upForMilliseconds != nil }) else { return }
        for healthReport in healthReports { writeVarint(healthReport.encodedUpTime) }
    }
}

extension PayloadReader {
    /// Reads a load message's body.
    mutating func load() -> LoadMessage? {
        guard let flags = readByte(), let sequence = readVarint(), let inFlight = readVarint32(),
            let connections = readVarint32(), let accepted = readVarint32(),
            let rateCount = readEntryCount(ofAtLeast: 9)
        else { return nil }
        let protocolNumber = GossipProtocol.first + flags >> 1
        var part = LoadMessage(protocolNumber: protocolNumber, sequence: sequence, wantsRelay: flags & 1 != 0)
        part.report.inFlight = inFlight
        part.report.connections = connections
        part.report.accepted = accepted
        part.report.rates.reserveCapacity(rateCount)
        for _ in 0..<rateCount {
            guard let key = readFixed64(), let rate = readVarint32() else { return nil }
            part.report.rates.append(.init(key: PoolKey(rawValue: key), milliPerSecond: rate))
        }
        guard let countCount = readEntryCount(ofAtLeast: 9) else { return nil }
        part.report.counts.reserveCapacity(countCount)
        for _ in 0..<countCount {
            guard let key = readFixed64(), let inFlight = readVarint32() else { return nil }
            part.report.counts.append(.init(key: BackendKey(rawValue: key), inFlight: inFlight))
        }
        guard let healthReports = healthReports() else { return nil }
        part.healthReports = healthReports
        guard remaining > 0 else { return part }
        guard let useCount = readEntryCount(ofAtLeast: 9) else { return nil }
        part.report.bucketUses.reserveCapacity(useCount)
        for _ in 0..<useCount {
            guard let key = readFixed64(), let time = readVarint() else { return nil }
            part.report.bucketUses.append(.init(key: BucketKey(rawValue: key), microseconds: time))
        }
        guard remaining > 0 else { return part }
        guard let counts = clientCounts() else { return nil }
        part.report.clientCounts = counts
        return part
    }

    private mutating func clientCounts() -> [LoadReport.ClientCount]? {
        guard let total = readEntryCount(ofAtLeast: 9) else { return nil }
        var counts: [LoadReport.ClientCount] = []
        counts.reserveCapacity(total)
        for _ in 0..<total {
            guard let key = readFixed64(), let encoded = readVarint() else { return nil }
            counts.append(.init(key: ClientCountKey(rawValue: key), encoded: encoded))
        }
        return counts
    }

    /// Reads the identity of the member that a message is about.
    mutating func identity() -> MemberIdentity? {
        guard let name = readString(), !name.isEmpty,
            let epoch = readVarint(max: PayloadFormat.maxTimestampMilliseconds)
        else {
            return nil
        }
        return MemberIdentity(name: name, epoch: epoch)
    }

    /// Reads a list of health reports.
    mutating func healthReports() -> [HealthReport]? {
        guard let total = readEntryCount(ofAtLeast: 10) else { return nil }
        var healthReports: [HealthReport] = []
        healthReports.reserveCapacity(total)
        for _ in 0..<total {
            guard let key = readFixed64(), let verdict = readVarint(max: UInt64(UInt16.max) << 1 | 1),
                let age = readVarint32()
            else { return nil }
            healthReports.append(
                HealthReport(
                    key: BackendKey(rawValue: key),
                    isUp: verdict & 1 != 0,
                    streak: UInt16(truncatingIfNeeded: verdict >> 1),
                    ageMilliseconds: age
                )
            )
        }
        return upTimes(&healthReports) ? healthReports : nil
    }

    /// Reads the backend uptimes, if present, and returns whether they are valid.
    private mutating func upTimes(_ healthReports: inout [HealthReport]) -> Bool {
        guard remaining > 0 else { return true }
        for index in healthReports.indices {
            guard let encoded = readVarint(max: UInt64(UInt32.max) + 1) else { return false }
            healthReports[index].upForMilliseconds = encoded == 0 ? nil : UInt32(truncatingIfNeeded: encoded - 1)
        }
        return true
    }
}

extension LoadReport.ClientCount {
    /// The wire encoding of the count.
    ///
    /// The lowest bit requests the other members' counts.
    var encoded: UInt64 { UInt64(self.count) << 1 | (self.wantsCounts ? 1 : 0) }

    init(key: ClientCountKey, encoded: UInt64) {
        self.init(key: key, count: UInt32(clamping: encoded >> 1), wantsCounts: encoded & 1 != 0)
    }
}

extension HealthReport {
    /// The wire encoding of the backend's uptime: 0 for unknown, otherwise milliseconds plus one.
    var encodedUpTime: UInt64 { self.upForMilliseconds.map { UInt64($0) + 1 } ?? 0 }
}
