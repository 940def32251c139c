/// One packet's worth of a member's load and health reports.
struct LoadReportMessage: Sendable, Equatable {
    /// The sender's gossip protocol version, from 1 to 128.
    var protocolNumber = GossipProtocolVersion.current
    /// The number of the gossip interval, shared by all load messages sent in that interval.
    var sequence: UInt64
    /// Whether the receiver should relay this load report to other members, because the sender does not reach them all directly.
    var wantsRelay = false
    /// The request counts and rates that changed or are due for a periodic resend.
    var report = LoadReport()
    /// The health reports that changed or are due to be repeated.
    var healthReports: [HealthReport] = []
    /// A wrapping number that advances once the sender has repeated all its nonzero counts.
    var round: UInt8?
}

extension PayloadWriter {
    /// Appends the local node's load message and returns whether it fit.
    @discardableResult
    mutating func writeLoadReport(_ message: LoadReportMessage) -> Bool {
        let mark = beginMessage(.load)
        writeByte((message.wantsRelay ? 1 : 0) | (message.protocolNumber - GossipProtocolVersion.first) << 1)
        writeVarint(message.sequence)
        writeVarint(UInt64(message.report.inFlight))
        writeVarint(UInt64(message.report.sharedSocketConnections))
        writeVarint(UInt64(message.report.acceptCounter))
        writeVarint(UInt64(message.report.poolRates.count))
        for rate in message.report.poolRates {
            writeFixed64(rate.key.rawValue)
            writeVarint(UInt64(rate.milliPicksPerSecond))
        }
        writeVarint(UInt64(message.report.backendCounts.count))
        for count in message.report.backendCounts {
            writeFixed64(count.key.rawValue)
            writeVarint(UInt64(count.inFlight))
        }
        let hasClients = !message.report.clientCounts.isEmpty || message.round != nil
        writeHealthReports(message.healthReports, isLastField: message.report.rateLimitUsage.isEmpty && !hasClients)
        writeRateLimitUsage(message.report.rateLimitUsage, isLastField: !hasClients)
        if hasClients { writeClientConnectionCounts(message.report.clientCounts) }
        if let round = message.round {
            writeByte(round)
            writeDrainAges(message.healthReports)
        }
        return endMessage(startingAt: mark)
    }

    /// Appends per-client connection counts.
    private mutating func writeClientConnectionCounts(_ counts: [LoadReport.ClientCount]) {
        writeVarint(UInt64(counts.count))
        for count in counts {
            writeFixed64(count.key.rawValue)
            writeVarint(count.wireValue)
        }
    }

    /// Appends how much the member has consumed from each rate limit bucket.
    ///
    /// An empty list is omitted if it is the message's last field (`isLastField`).
    private mutating func writeRateLimitUsage(_ usages: [LoadReport.RateLimitBucketUsage], isLastField: Bool) {
        guard !usages.isEmpty || !isLastField else { return }
        writeVarint(UInt64(usages.count))
        for use in usages {
            writeFixed64(use.key.rawValue)
            writeVarint(use.refillMicroseconds)
        }
    }

    /// Appends the unchanged body of another member's load message and returns whether it fit.
    @discardableResult
    mutating func writeRelayedLoadReport(origin: MemberIdentity, body: [UInt8]) -> Bool {
        let mark = beginMessage(.relayedLoad)
        writeString(origin.name)
        writeVarint(origin.epoch)
        writeBytes(body[...])
        return endMessage(startingAt: mark)
    }

    /// Appends a member's health reports to a state transfer and returns whether they fit.
    mutating func writeHealthReports(_ healthReports: [HealthReport], of owner: MemberIdentity) -> Bool {
        let mark = beginMessage(.healthReports)
        writeString(owner.name)
        writeVarint(owner.epoch)
        self.writeHealthReports(
            healthReports,
            isLastField: healthReports.allSatisfy { $0.drainingForMilliseconds == nil }
        )
        writeDrainAges(healthReports)
        return endMessage(startingAt: mark)
    }

    /// Appends the index and drain age of each report whose backend drains itself, or nothing if there is none.
    private mutating func writeDrainAges(_ healthReports: [HealthReport]) {
        let count: Int = healthReports.count { $0.drainingForMilliseconds != nil }
        guard count > 0 else { return }
        writeVarint(UInt64(count))
        for (index, healthReport) in healthReports.enumerated() {
            guard let age = healthReport.drainingForMilliseconds else { continue }
            writeVarint(UInt64(index))
            writeVarint(UInt64(age))
        }
    }

    /// Appends a list of health reports.
    ///
    /// `isLastField` is true if no other field follows.
    private mutating func writeHealthReports(_ healthReports: [HealthReport], isLastField: Bool) {
        writeVarint(UInt64(healthReports.count))
        for healthReport in healthReports {
            writeFixed64(healthReport.key.rawValue)
            writeVarint(UInt64(healthReport.consecutiveResults) << 1 | (healthReport.isUp ? 1 : 0))
            writeVarint(UInt64(healthReport.ageMilliseconds))
        }
        writeBackendUptimes(healthReports, isLastField: isLastField)
    }

    /// Appends the backend uptime of each health report.
    ///
    /// The uptimes are omitted if all are unknown and they are the message's last field (`isLastField`).
    private mutating func writeBackendUptimes(_ healthReports: [HealthReport], isLastField: Bool) {
        guard !isLastField || healthReports.contains(where: { $0.upForMilliseconds != nil }) else { return }
        for healthReport in healthReports { writeVarint(healthReport.backendUptimeWireValue) }
    }
}

extension PayloadReader {
    /// Reads a load message's body.
    mutating func readLoadReport() -> LoadReportMessage? {
        guard let flags = readByte(), let sequence = readVarint(), let inFlight = readVarint32(),
            let connections = readVarint32(), let accepted = readVarint32(),
            let rateCount = readEntryCount(minEntrySize: 9)
        else { return nil }
        let protocolNumber = GossipProtocolVersion.first + flags >> 1
        var message = LoadReportMessage(protocolNumber: protocolNumber, sequence: sequence, wantsRelay: flags & 1 != 0)
        message.report.inFlight = inFlight
        message.report.sharedSocketConnections = connections
        message.report.acceptCounter = accepted
        message.report.poolRates.reserveCapacity(rateCount)
        for _ in 0..<rateCount {
            guard let key = readFixed64(), let rate = readVarint32() else { return nil }
            message.report.poolRates.append(.init(key: PoolKey(rawValue: key), milliPicksPerSecond: rate))
        }
        guard let countCount = readEntryCount(minEntrySize: 9) else { return nil }
        message.report.backendCounts.reserveCapacity(countCount)
        for _ in 0..<countCount {
            guard let key = readFixed64(), let inFlight = readVarint32() else { return nil }
            message.report.backendCounts.append(.init(key: BackendKey(rawValue: key), inFlight: inFlight))
        }
        guard let healthReports = readHealthReportList() else { return nil }
        message.healthReports = healthReports
        guard remainingByteCount > 0 else { return message }
        guard let useCount = readEntryCount(minEntrySize: 9) else { return nil }
        message.report.rateLimitUsage.reserveCapacity(useCount)
        for _ in 0..<useCount {
            guard let key = readFixed64(), let time = readVarint() else { return nil }
            message.report.rateLimitUsage.append(.init(key: RateLimitBucketID(rawValue: key), refillMicroseconds: time))
        }
        guard remainingByteCount > 0 else { return message }
        guard let counts = readClientConnectionCounts() else { return nil }
        message.report.clientCounts = counts
        if remainingByteCount > 0 { message.round = readByte() }
        return readDrainAges(into: &message.healthReports) ? message : nil
    }

    private mutating func readClientConnectionCounts() -> [LoadReport.ClientCount]? {
        guard let total = readEntryCount(minEntrySize: 9) else { return nil }
        var counts: [LoadReport.ClientCount] = []
        counts.reserveCapacity(total)
        for _ in 0..<total {
            guard let key = readFixed64(), let encoded = readVarint() else { return nil }
            counts.append(.init(key: ConnectionLimitClientID(rawValue: key), encoded: encoded))
        }
        return counts
    }

    /// Reads the identity of the member that a message is about.
    mutating func readIdentity() -> MemberIdentity? {
        guard let name = readString(), !name.isEmpty,
            let epoch = readVarint(max: GossipWireFormat.maxTimestampMilliseconds)
        else {
            return nil
        }
        return MemberIdentity(name: name, epoch: epoch)
    }

    /// Reads the health reports of a state transfer.
    mutating func readHealthReports() -> [HealthReport]? {
        guard var healthReports = readHealthReportList() else { return nil }
        return readDrainAges(into: &healthReports) ? healthReports : nil
    }

    /// Reads the drain ages, if present, and returns whether they are valid.
    private mutating func readDrainAges(into healthReports: inout [HealthReport]) -> Bool {
        guard remainingByteCount > 0 else { return true }
        guard let total = readEntryCount(minEntrySize: 2) else { return false }
        for _ in 0..<total {
            guard let index = readVarint(), index < healthReports.count, let age = readVarint32() else { return false }
            healthReports[Int(index)].drainingForMilliseconds = age
        }
        return true
    }

    private mutating func readHealthReportList() -> [HealthReport]? {
        guard let total = readEntryCount(minEntrySize: 10) else { return nil }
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
                    consecutiveResults: UInt16(truncatingIfNeeded: verdict >> 1),
                    ageMilliseconds: age
                )
            )
        }
        return readBackendUptimes(into: &healthReports) ? healthReports : nil
    }

    /// Reads the backend uptimes, if present, and returns whether they are valid.
    private mutating func readBackendUptimes(into healthReports: inout [HealthReport]) -> Bool {
        guard remainingByteCount > 0 else { return true }
        for index in healthReports.indices {
            guard let encoded = readVarint(max: UInt64(UInt32.max) + 1) else { return false }
            healthReports[index].upForMilliseconds = encoded == 0 ? nil : UInt32(truncatingIfNeeded: encoded - 1)
        }
        return true
    }
}

extension LoadReport.ClientCount {
    /// The wire encoding of a client's connection count.
    ///
    /// The lowest bit asks the other members to report their counts for that client.
    var wireValue: UInt64 { UInt64(self.count) << 1 | (self.wantsPeerCounts ? 1 : 0) }

    init(key: ConnectionLimitClientID, encoded: UInt64) {
        self.init(key: key, count: UInt32(clamping: encoded >> 1), wantsPeerCounts: encoded & 1 != 0)
    }
}

extension HealthReport {
    /// The wire encoding of the backend's uptime: 0 for unknown, otherwise milliseconds plus one.
    var backendUptimeWireValue: UInt64 { self.upForMilliseconds.map { UInt64($0) + 1 } ?? 0 }

    /// The most bytes that the drain's age and the report's index add to a message.
    var maxDrainAgeBytes: Int { self.drainingForMilliseconds.map { 2 + PayloadWriter.varintSize(of: UInt64($0)) } ?? 0 }
}
