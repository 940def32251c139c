/// Holds this node's load and health reports, and selects those to send in each gossip interval (tick).
struct LoadReportMessageBuilder: Sendable {
    /// The maximum number of load report packets per gossip interval.
    ///
    /// Remaining data waits for the next interval.
    private static let maxMessagesPerTick = 4
    /// The maximum size in bytes of a load message without its rates, counts and health reports.
    private static let messageOverheadBytes = 48
    private static let maxEntryBytes: Int = 28
    /// The maximum number of unchanged per-client connection counts resent per gossip interval, which leaves room for
    /// changed ones.
    private static let maxUnchangedClientCountsPerTick = 128

    /// The number of rate limit buckets whose unsent usage is carried over to the next tick.
    private static let maxUnsentBuckets: Int = 4_096

    /// The shortest refresh round, which is just under the longest gossip interval.
    private static let minRoundTime: Duration = .milliseconds(900)

    /// The kinds of state, which take turns in filling the packets so that none crowds out another.
    private enum Kind: Int, CaseIterable {
        case health, essentialCounts, poolRates, backendCounts, clientCounts, rateLimitUsage
    }

    /// The sequence number of the last gossip interval in which load was sent.
    private(set) var sequence: UInt64 = 0
    private(set) var lastTickAt: Duration?
    /// The current refresh round; see ``LoadReportMessage/round``.
    private var round: (number: UInt8, firstTick: UInt64, startedAt: Duration) = (0, 0, .zero)
    private var report = LoadReport()
    private var healthReports: [HealthReport] = []
    private var healthReportsUpdatedAt = Duration.zero
    /// A selector for each kind except rate limit usage, which is sent only once.
    private var selectors: [GossipDeltaSelector] = Kind.allCases.dropLast().map { _ in GossipDeltaSelector() }
    /// The bytes that earlier ticks left unused, for at most one second of bursts; full for the first tick.
    private var unusedBudget: Int = GossipStateMachine.loadBytesPerSecond
    private var unsentUsage: [LoadReport.RateLimitBucketUsage] = []

    var needsRelay: Bool { report.needsRelay }

    /// Replaces the node's load.
    mutating func update(_ report: LoadReport) {
        self.report = report
        // A backend that stops being essential still has its count, so removals are not sent as 0.
        selectors[Kind.essentialCounts.rawValue].replaceEntries(
            count: report.essentialCounts.count,
            sendsRemovedAsZero: false
        ) {
            (report.essentialCounts[$0].key.rawValue, UInt64(report.essentialCounts[$0].inFlight))
        }
        selectors[Kind.poolRates.rawValue].replaceEntries(count: report.poolRates.count, sendsRemovedAsZero: true) {
            (report.poolRates[$0].key.rawValue, UInt64(report.poolRates[$0].milliPicksPerSecond))
        }
        selectors[Kind.backendCounts.rawValue].replaceEntries(
            count: report.backendCounts.count,
            sendsRemovedAsZero: true
        ) {
            (report.backendCounts[$0].key.rawValue, UInt64(report.backendCounts[$0].inFlight))
        }
        selectors[Kind.clientCounts.rawValue].replaceEntries(count: report.clientCounts.count, sendsRemovedAsZero: true)
        {
            (report.clientCounts[$0].key.rawValue, report.clientCounts[$0].wireValue)
        }
    }

    /// Replaces the node's health reports, keeping at most `maxCount`.
    mutating func update(_ healthReports: [HealthReport], now: Duration, maxCount: Int) {
        self.healthReports = healthReports.count > maxCount ? Array(healthReports.prefix(maxCount)) : healthReports
        healthReportsUpdatedAt = now
        let taken = self.healthReports
        selectors[Kind.health.rawValue].replaceEntries(count: taken.count, sendsRemovedAsZero: false) {
            (taken[$0].key.rawValue, taken[$0].drainingForMilliseconds != nil ? 2 : taken[$0].isUp ? 1 : 0)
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
    ///   - bytesPerSecond: The budget for entries.
    /// - Returns: One message per packet. There is always at least one, with the node's totals.
    mutating func nextMessages(
        now: Duration,
        refreshPeriod: Duration,
        maxMessageBytes: Int,
        wantsRelay: Bool,
        bytesPerSecond: Int
    ) -> [LoadReportMessage] {
        let elapsed = lastTickAt.map { now - $0 } ?? refreshPeriod
        // Resend 15 % more entries than the elapsed time requires, so that all are resent within the refresh period
        // even if timers fire late.
        let share = refreshPeriod > .zero ? min(1, elapsed / refreshPeriod * 1.15) : 1
        addUsage(report.rateLimitUsage)
        report.rateLimitUsage = []
        beginTick(now: now)
        let clientShare: Double =
            Double(Self.maxUnchangedClientCountsPerTick) / Double(max(1, selectors[Kind.clientCounts.rawValue].count))
        var due: [ArraySlice<Int>] =
            zip(Kind.allCases, selectors).map { kind, selector in
                selector.indicesToSend(resendFraction: kind == .clientCounts ? min(share, clientShare) : share)[...]
            } + [ArraySlice(unsentUsage.indices)]
        let earned: Int = Int(Double(bytesPerSecond) * min(1, elapsed / .seconds(1)))
        var budget: Int = min(bytesPerSecond, unusedBudget + earned)
        defer { unusedBudget = budget }
        var parts: [LoadReportMessage] = []
        var turn: Int = Int(sequence % UInt64(due.count))
        var hasMore: Bool { budget > 0 && due.contains { !$0.isEmpty } }
        repeat {
            var part = LoadReportMessage(sequence: sequence, wantsRelay: wantsRelay, round: round.number)
            part.report.inFlight = report.inFlight
            part.report.sharedSocketConnections = report.sharedSocketConnections
            part.report.acceptCounter = report.acceptCounter
            var space: Int = maxMessageBytes - Self.messageOverheadBytes
            while space >= Self.maxEntryBytes, hasMore {
                turn = (turn + 1) % due.count
                guard let kind = Kind(rawValue: turn), let index = due[turn].popFirst() else { continue }
                let size: Int = append(kind, at: index, to: &part, now: now)
                (space, budget) = (space - size, budget - size)
            }
            parts.append(part)
        } while parts.count < Self.maxMessagesPerTick && hasMore
        unsentUsage = unsentUsage.suffix(due[Kind.rateLimitUsage.rawValue].count)
        return parts
    }

    private mutating func beginTick(now: Duration) {
        sequence &+= 1
        lastTickAt = now
        if now - round.startedAt >= Self.minRoundTime,
            zip(Kind.allCases, selectors).allSatisfy({ $0 == .health || $1.hasRefreshedAll(sinceTick: round.firstTick) }
            )
        {
            round = (round.number &+ 1, sequence, now)
        }
        for kind in Kind.allCases.dropLast() {
            selectors[kind.rawValue].beginTick(
                sequence,
                now: now,
                omitsZeros: kind == .poolRates || kind == .backendCounts
            )
        }
    }

    /// Adds an entry to a message and returns its size in bytes.
    private mutating func append(_ kind: Kind, at index: Int, to message: inout LoadReportMessage, now: Duration) -> Int
    {
        guard kind != .rateLimitUsage else {
            message.report.rateLimitUsage.append(unsentUsage[index])
            return 8 + PayloadWriter.varintSize(of: unsentUsage[index].refillMicroseconds)
        }
        let (key, value): (UInt64, UInt64) = (
            selectors[kind.rawValue].key(at: index), selectors[kind.rawValue].value(at: index)
        )
        selectors[kind.rawValue].markSent(index)
        switch kind {
        case .health:
            let health: HealthReport = healthReport(index, now: now)
            message.healthReports.append(health)
            return 8 + PayloadWriter.varintSize(of: UInt64(health.consecutiveResults) << 1)
                + PayloadWriter.varintSize(of: UInt64(health.ageMilliseconds))
                + PayloadWriter.varintSize(of: health.backendUptimeWireValue)
                + health.maxDrainAgeBytes
        case .poolRates:
            message.report.poolRates.append(
                .init(key: PoolKey(rawValue: key), milliPicksPerSecond: UInt32(clamping: value))
            )
        case .clientCounts:
            message.report.clientCounts.append(.init(key: ConnectionLimitClientID(rawValue: key), encoded: value))
        default:
            message.report.backendCounts.append(
                .init(key: BackendKey(rawValue: key), inFlight: UInt32(clamping: value))
            )
        }
        return 8 + PayloadWriter.varintSize(of: value)
    }

    /// Adds new usage to what earlier ticks had no space for, keeping the largest first.
    private mutating func addUsage(_ usage: [LoadReport.RateLimitBucketUsage]) {
        guard !unsentUsage.isEmpty else { return unsentUsage = usage }
        let sums: [UInt64: UInt64] = Dictionary(
            (unsentUsage + usage).map { ($0.key.rawValue, $0.refillMicroseconds) },
            uniquingKeysWith: &+
        )
        unsentUsage = sums.sorted { ($0.value, $0.key) > ($1.value, $1.key) }.prefix(Self.maxUnsentBuckets).map {
            .init(key: RateLimitBucketID(rawValue: $0.key), refillMicroseconds: $0.value)
        }
    }

    private func healthReport(_ index: Int, now: Duration) -> HealthReport {
        var healthReport = healthReports[index]
        let elapsed = (now - healthReportsUpdatedAt).wholeMilliseconds
        healthReport.ageMilliseconds = UInt32(clamping: UInt64(healthReport.ageMilliseconds) &+ elapsed)
        healthReport.upForMilliseconds = healthReport.upForMilliseconds.map { UInt32(clamping: UInt64($0) &+ elapsed) }
        healthReport.drainingForMilliseconds = healthReport.drainingForMilliseconds.map {
            UInt32(clamping: UInt64($0) &+ elapsed)
        }
        return healthReport
    }
}
