/// Expires the nonzero counts that one peer no longer refreshes, because the zeros that ended them were lost.
///
/// Age is measured in the peer's refresh rounds that this node has seen. So nothing expires during an outage, however
/// slowly the peer refreshes.
struct PeerCountExpiry: Sendable {
    /// The number of whole rounds that may lack a count, which allows for packet loss.
    private static let maxMissedRounds: Int = 5
    /// The maximum number of tracked counts of each kind, which is more than any node reports.
    private static let maxCounts: Int = 1 << 17

    /// The nonzero counts of one kind.
    private struct Table: Sendable {
        private var roundsByKey: [UInt64: Int] = [:]

        mutating func record(_ key: UInt64, value: UInt32, round: Int) {
            guard roundsByKey.count < maxCounts || roundsByKey[key] != nil else { return }
            roundsByKey[key] = value == 0 ? nil : round
        }

        mutating func removeExpired(round: Int) -> [UInt64] {
            let keys: [UInt64] = roundsByKey.compactMap { round - $1 > maxMissedRounds ? $0 : nil }.sorted()
            for key in keys { roundsByKey[key] = nil }
            return keys
        }
    }

    private var lastRound: UInt8?
    private var seenRounds: Int = 0
    private var backends: Table = Table()
    private var pools: Table = Table()
    private var clients: Table = Table()

    /// Records a message's counts, and adds a 0 to it for each count that has expired.
    mutating func update(_ message: inout LoadReportMessage) {
        guard let round = message.round else { return }
        let isNewRound: Bool = exchange(&lastRound, with: round) != round
        if isNewRound { seenRounds += 1 }
        for count in message.report.backendCounts {
            backends.record(count.key.rawValue, value: count.inFlight, round: seenRounds)
        }
        for rate in message.report.poolRates {
            pools.record(rate.key.rawValue, value: rate.milliPicksPerSecond, round: seenRounds)
        }
        for count in message.report.clientCounts {
            clients.record(count.key.rawValue, value: count.count, round: seenRounds)
        }
        guard isNewRound else { return }
        for key in backends.removeExpired(round: seenRounds) {
            message.report.backendCounts.append(.init(key: BackendKey(rawValue: key), inFlight: 0))
        }
        for key in pools.removeExpired(round: seenRounds) {
            message.report.poolRates.append(.init(key: PoolKey(rawValue: key), milliPicksPerSecond: 0))
        }
        for key in clients.removeExpired(round: seenRounds) {
            message.report.clientCounts.append(.init(key: ConnectionLimitClientID(rawValue: key), encoded: 0))
        }
    }

    /// Records counts that arrived between load messages.
    ///
    /// Zeros are skipped, because the data plane may discard them as out of order.
    mutating func track(_ counts: [LoadReport.BackendCount]) {
        for count in counts where count.inFlight > 0 {
            backends.record(count.key.rawValue, value: count.inFlight, round: seenRounds)
        }
    }
}
