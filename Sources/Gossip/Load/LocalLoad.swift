/// This node's load and health reports; chooses which of them go into the packets of a tick, one gossip interval.
struct LocalLoad: Sendable {
    /// The maximum number of packets per tick.
    ///
    /// The remainder waits for the next tick.
    private static let maxMessagesPerTick = 4
    /// The maximum size of a load message, excluding rates, counts and health reports.
    private static let messageOverheadBytes = 48
    /// The maximum number of unchanged client counts resent per tick, which leaves room for changed ones.
    private static let maxRepeatedClients = 128

    /// The sequence number of the last gossip interval in which load was sent.
    private(set) var sequence: UInt64 = 0
    private(set) var lastTickAt: Duration?
    private var report = LoadReport()
    private var healthReports: [HealthReport] = []
    private var healthReportsUpdatedAt = Duration.zero
    private var rateTable = RollingUpdateTable()
    private var countTable = RollingUpdateTable()
    private var healthReportTable = RollingUpdateTable()
    private var clientTable = RollingUpdateTable()

    /// Replaces the node's load.
    mutating func update(_ report: LoadReport) {
        self.report = report
        rateTable.update(count: report.rates.count, keepsRemoved: true) {
            (report.rates[$0].key.rawValue, UInt64(report.rates[$0].milliPerSecond))
        }
        countTable.update(count: report.counts.count, keepsRemoved: true) {
            (report.counts[$0].key.rawValue, UInt64(report.counts[$0].inFlight))
        }
        clientTable.update(count: report.clientCounts.count, keepsRemoved: true) {
            (report.clientCounts[$0].key.rawValue, report.clientCounts[$0].encoded)
        }
    }

    /// Replaces the node's health reports, keeping at most `max`.
    mutating func update(_ healthReports: [HealthReport], now: Duration, max: Int) {
        self.healthReports = healthReports.count > max ? Array(healthReports.prefix(max)) : healthReports
        healthReportsUpdatedAt = now
        let taken = self.healthReports
        healthReportTable.update(count: taken.count, keepsRemoved: false) {
            (taken[$0].key.rawValue, taken[$0].isUp ? 1 : 0)
        }
    }

    func healthReports(now: Duration) -> [HealthReport] {
        healthReports.indices.map { healthReport($0, now: now) }
    }

    /// Starts a tick and returns its load messages.
    ///
    /// - Parameters:
    ///   - now: The monotonic time.
    ///   - refreshPeriod: The period within which every value is sent. Zero sends everything now.
    ///   - limit: The maximum message size in bytes.
    ///   - wantsRelay: Whether receivers should forward the messages.
    /// - Returns: One message per packet. There is always at least one, with the node's totals.
    mutating func tick(now: Duration, refreshPeriod: Duration, limit: Int, wantsRelay: Bool) -> [LoadMessage] {
        let elapsed = lastTickAt.map { now - $0 } ?? refreshPeriod
        // Resend 15 % more entries than the elapsed time requires, so that late timers cannot stretch a full resend
        // beyond the refresh period.
        let share = refreshPeriod > .zero ? min(1, elapsed / refreshPeriod * 1.15) : 1
        sequence &+= 1
        lastTickAt = now
        var dueHealthReports = healthReportTable.dueIndices(share: share)[...]
        var dueRates = rateTable.dueIndices(share: share)[...]
        var dueCounts = countTable.dueIndices(share: share)[...]
        var dueClients = clientTable.dueIndices(
            share: min(share, Double(Self.maxRepeatedClients) / Double(max(1, clientTable.count)))
        )[...]
        var uses = report.bucketUses[...]
        report.bucketUses = []
        var parts: [LoadMessage] = []
        repeat {
            var part = LoadMessage(sequence: sequence, wantsRelay: wantsRelay)
            part.report.inFlight = report.inFlight
            part.report.connections = report.connections
            part.report.accepted = report.accepted
            // Health reports initially get at most half of the packet, so that they never crowd out the request counts.
            var room = limit - Self.messageOverheadBytes
            var half = room / 2
            room -= half
            fill(&part.healthReports, from: &dueHealthReports, room: &half, now: now)
            room += half
            // Client counts are guaranteed a quarter of the space, plus any that remains at the end.
            var quarter = room / 4
            room -= quarter
            fill(&part.report.clientCounts, from: &dueClients, room: &quarter)
            room += quarter
            fill(&part.report.rates, from: &dueRates, room: &room)
            fill(&part.report.counts, from: &dueCounts, room: &room)
            Self.fill(&part.report.bucketUses, from: &uses, room: &room)
            fill(&part.healthReports, from: &dueHealthReports, room: &room, now: now)
            fill(&part.report.clientCounts, from: &dueClients, room: &room)
            parts.append(part)
        } while parts.count < Self.maxMessagesPerTick
            && !(dueHealthReports.isEmpty && dueRates.isEmpty && dueCounts.isEmpty && dueClients.isEmpty
                && uses.isEmpty)
        return parts
    }

    private static func fill(
        _ list: inout [LoadReport.BucketUse],
        from uses: inout ArraySlice<LoadReport.BucketUse>,
        room: inout Int
    ) {
        while let use = uses.first {
            let size = 8 + PayloadWriter.varintSize(of: use.microseconds)
            guard size <= room else { return }
            room -= size
            list.append(use)
            uses.removeFirst()
        }
    }

    private func healthReport(_ index: Int, now: Duration) -> HealthReport {
        var healthReport = healthReports[index]
        let elapsed = (now - healthReportsUpdatedAt).wholeMilliseconds
        healthReport.ageMilliseconds = UInt32(clamping: UInt64(healthReport.ageMilliseconds) &+ elapsed)
        healthReport.upForMilliseconds = healthReport.upForMilliseconds.map { UInt32(clamping: UInt64($0) &+ elapsed) }
        return healthReport
    }

    private mutating func fill(
        _ list: inout [HealthReport],
        from due: inout ArraySlice<Int>,
        room: inout Int,
        now: Duration
    ) {
        while let index = due.first {
            let healthReport = healthReport(index, now: now)
            let size =
                8 + PayloadWriter.varintSize(of: UInt64(healthReport.streak) << 1)
                + PayloadWriter.varintSize(of: UInt64(healthReport.ageMilliseconds))
                + PayloadWriter.varintSize(of: healthReport.encodedUpTime)
            guard size <= room else { return }
            room -= size
            list.append(healthReport)
            healthReportTable.markSent(index)
            due.removeFirst()
        }
    }

    private mutating func fill(_ list: inout [LoadReport.PoolRate], from due: inout ArraySlice<Int>, room: inout Int) {
        while let index = due.first {
            let value = rateTable.value(index)
            let size = 8 + PayloadWriter.varintSize(of: value)
            guard size <= room else { return }
            room -= size
            let key = PoolKey(rawValue: rateTable.key(index))
            list.append(.init(key: key, milliPerSecond: UInt32(clamping: value)))
            rateTable.markSent(index)
            due.removeFirst()
        }
    }

    private mutating func fill(
        _ list: inout [LoadReport.BackendCount],
        from due: inout ArraySlice<Int>,
        room: inout Int
    ) {
        while let index = due.first {
            let value = countTable.value(index)
            let size = 8 + PayloadWriter.varintSize(of: value)
            guard size <= room else { return }
            room -= size
            let key = BackendKey(rawValue: countTable.key(index))
            list.append(.init(key: key, inFlight: UInt32(clamping: value)))
            countTable.markSent(index)
            due.removeFirst()
        }
    }

    private mutating func fill(
        _ list: inout [LoadReport.ClientCount],
        from due: inout ArraySlice<Int>,
        room: inout Int
    ) {
        while let index = due.first {
            let value = clientTable.value(index)
            let size = 8 + PayloadWriter.varintSize(of: value)
            guard size <= room else { return }
            room -= size
            list.append(.init(key: ClientCountKey(rawValue: clientTable.key(index)), encoded: value))
            clientTable.markSent(index)
            due.removeFirst()
        }
    }
}
