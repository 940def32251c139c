/// Holds this node's load and health reports, and selects those to send in each gossip interval (tick).
struct LoadReportMessageBuilder: Sendable {
    /// The maximum number of load report packets per gossip interval.
    ///
    /// Remaining data waits for the next interval.
    private static let maxMessagesPerTick = 4
    /// The maximum size in bytes of a load message without its rates, counts and health reports.
    private static let messageOverheadBytes = 48
    /// The maximum number of unchanged per-client connection counts resent per gossip interval, which leaves room for
    /// changed ones.
    private static let maxUnchangedClientCountsPerTick = 128

    /// The sequence number of the last gossip interval in which load was sent.
    private(set) var sequence: UInt64 = 0
    private(set) var lastTickAt: Duration?
    private var report = LoadReport()
    private var healthReports: [HealthReport] = []
    private var healthReportsUpdatedAt = Duration.zero
    private var poolRateDeltaSelector = GossipDeltaSelector()
    private var backendCountDeltaSelector = GossipDeltaSelector()
    private var healthReportDeltaSelector = GossipDeltaSelector()
    private var clientCountDeltaSelector = GossipDeltaSelector()

    /// Replaces the node's load.
    mutating func update(_ report: LoadReport) {
        self.report = report
        poolRateDeltaSelector.replaceEntries(count: report.poolRates.count, sendsRemovedAsZero: true) {
            (report.poolRates[$0].key.rawValue, UInt64(report.poolRates[$0].milliPicksPerSecond))
        }
        backendCountDeltaSelector.replaceEntries(count: report.backendCounts.count, sendsRemovedAsZero: true) {
            (report.backendCounts[$0].key.rawValue, UInt64(report.backendCounts[$0].inFlight))
        }
        clientCountDeltaSelector.replaceEntries(count: report.clientCounts.count, sendsRemovedAsZero: true) {
            (report.clientCounts[$0].key.rawValue, report.clientCounts[$0].wireValue)
        }
    }

    /// Replaces the node's health reports, keeping at most `maxCount`.
    mutating func update(_ healthReports: [HealthReport], now: Duration, maxCount: Int) {
        self.healthReports = healthReports.count > maxCount ? Array(healthReports.prefix(maxCount)) : healthReports
        healthReportsUpdatedAt = now
        let taken = self.healthReports
        healthReportDeltaSelector.replaceEntries(count: taken.count, sendsRemovedAsZero: false) {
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
    ///   - maxMessageBytes: The maximum message size in bytes.
    ///   - wantsRelay: Whether receivers should forward the messages.
    /// - Returns: One message per packet. There is always at least one, with the node's totals.
    mutating func nextMessages(now: Duration, refreshPeriod: Duration, maxMessageBytes: Int, wantsRelay: Bool)
        -> [LoadReportMessage]
    {
        let elapsed = lastTickAt.map { now - $0 } ?? refreshPeriod
        // Resend 15 % more entries than the elapsed time requires, so that all are resent within the refresh period
        // even if timers fire late.
        let share = refreshPeriod > .zero ? min(1, elapsed / refreshPeriod * 1.15) : 1
        sequence &+= 1
        lastTickAt = now
        var dueHealthReports = healthReportDeltaSelector.indicesToSend(resendFraction: share)[...]
        var dueRates = poolRateDeltaSelector.indicesToSend(resendFraction: share)[...]
        var dueCounts = backendCountDeltaSelector.indicesToSend(resendFraction: share)[...]
        var dueClients = clientCountDeltaSelector.indicesToSend(
            resendFraction: min(
                share,
                Double(Self.maxUnchangedClientCountsPerTick) / Double(max(1, clientCountDeltaSelector.count))
            )
        )[...]
        var uses = report.rateLimitUsage[...]
        report.rateLimitUsage = []
        var parts: [LoadReportMessage] = []
        repeat {
            var part = LoadReportMessage(sequence: sequence, wantsRelay: wantsRelay)
            part.report.inFlight = report.inFlight
            part.report.sharedSocketConnections = report.sharedSocketConnections
            part.report.acceptCounter = report.acceptCounter
            // Health reports initially get at most half of the packet, so that they never crowd out the request counts.
            var remainingBytes = maxMessageBytes - Self.messageOverheadBytes
            var half = remainingBytes / 2
            remainingBytes -= half
            appendHealthReports(to: &part.healthReports, from: &dueHealthReports, remainingBytes: &half, now: now)
            remainingBytes += half
            // Per-client connection counts are guaranteed a quarter of the packet's free space, plus any that remains
            // at the end.
            var quarter = remainingBytes / 4
            remainingBytes -= quarter
            appendClientCounts(to: &part.report.clientCounts, from: &dueClients, remainingBytes: &quarter)
            remainingBytes += quarter
            appendPoolRates(to: &part.report.poolRates, from: &dueRates, remainingBytes: &remainingBytes)
            appendBackendCounts(to: &part.report.backendCounts, from: &dueCounts, remainingBytes: &remainingBytes)
            Self.appendRateLimitUsage(to: &part.report.rateLimitUsage, from: &uses, remainingBytes: &remainingBytes)
            appendHealthReports(
                to: &part.healthReports,
                from: &dueHealthReports,
                remainingBytes: &remainingBytes,
                now: now
            )
            appendClientCounts(to: &part.report.clientCounts, from: &dueClients, remainingBytes: &remainingBytes)
            parts.append(part)
        } while parts.count < Self.maxMessagesPerTick
            && !(dueHealthReports.isEmpty && dueRates.isEmpty && dueCounts.isEmpty && dueClients.isEmpty
                && uses.isEmpty)
        return parts
    }

    private static func appendRateLimitUsage(
        to list: inout [LoadReport.RateLimitBucketUsage],
        from unsentUsage: inout ArraySlice<LoadReport.RateLimitBucketUsage>,
        remainingBytes: inout Int
    ) {
        while let use = unsentUsage.first {
            let size = 8 + PayloadWriter.varintSize(of: use.refillMicroseconds)
            guard size <= remainingBytes else { return }
            remainingBytes -= size
            list.append(use)
            unsentUsage.removeFirst()
        }
    }

    private func healthReport(_ index: Int, now: Duration) -> HealthReport {
        var healthReport = healthReports[index]
        let elapsed = (now - healthReportsUpdatedAt).wholeMilliseconds
        healthReport.ageMilliseconds = UInt32(clamping: UInt64(healthReport.ageMilliseconds) &+ elapsed)
        healthReport.upForMilliseconds = healthReport.upForMilliseconds.map { UInt32(clamping: UInt64($0) &+ elapsed) }
        return healthReport
    }

    private mutating func appendHealthReports(
        to list: inout [HealthReport],
        from dueIndices: inout ArraySlice<Int>,
        remainingBytes: inout Int,
        now: Duration
    ) {
        while let index = dueIndices.first {
            let healthReport = healthReport(index, now: now)
            let size =
                8 + PayloadWriter.varintSize(of: UInt64(healthReport.consecutiveResults) << 1)
                + PayloadWriter.varintSize(of: UInt64(healthReport.ageMilliseconds))
                + PayloadWriter.varintSize(of: healthReport.backendUptimeWireValue)
            guard size <= remainingBytes else { return }
            remainingBytes -= size
            list.append(healthReport)
            healthReportDeltaSelector.markSent(index)
            dueIndices.removeFirst()
        }
    }

    private mutating func appendPoolRates(
        to list: inout [LoadReport.PoolRate],
        from dueIndices: inout ArraySlice<Int>,
        remainingBytes: inout Int
    ) {
        while let index = dueIndices.first {
            let value = poolRateDeltaSelector.value(at: index)
            let size = 8 + PayloadWriter.varintSize(of: value)
            guard size <= remainingBytes else { return }
            remainingBytes -= size
            let key = PoolKey(rawValue: poolRateDeltaSelector.key(at: index))
            list.append(.init(key: key, milliPicksPerSecond: UInt32(clamping: value)))
            poolRateDeltaSelector.markSent(index)
            dueIndices.removeFirst()
        }
    }

    private mutating func appendBackendCounts(
        to list: inout [LoadReport.BackendCount],
        from dueIndices: inout ArraySlice<Int>,
        remainingBytes: inout Int
    ) {
        while let index = dueIndices.first {
            let value = backendCountDeltaSelector.value(at: index)
            let size = 8 + PayloadWriter.varintSize(of: value)
            guard size <= remainingBytes else { return }
            remainingBytes -= size
            let key = BackendKey(rawValue: backendCountDeltaSelector.key(at: index))
            list.append(.init(key: key, inFlight: UInt32(clamping: value)))
            backendCountDeltaSelector.markSent(index)
            dueIndices.removeFirst()
        }
    }

    private mutating func appendClientCounts(
        to list: inout [LoadReport.ClientCount],
        from dueIndices: inout ArraySlice<Int>,
        remainingBytes: inout Int
    ) {
        while let index = dueIndices.first {
            let value = clientCountDeltaSelector.value(at: index)
            let size = 8 + PayloadWriter.varintSize(of: value)
            guard size <= remainingBytes else { return }
            remainingBytes -= size
            list.append(
                .init(key: ConnectionLimitClientID(rawValue: clientCountDeltaSelector.key(at: index)), encoded: value)
            )
            clientCountDeltaSelector.markSent(index)
            dueIndices.removeFirst()
        }
    }
}
