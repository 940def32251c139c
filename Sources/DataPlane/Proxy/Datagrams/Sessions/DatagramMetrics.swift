import Statistics

/// The counters of one UDP listener on one event loop.
struct DatagramMetrics: Sendable {
    /// Datagram and byte counters for one direction of traffic.
    struct DirectionCounters: Sendable {
        var datagrams: UInt64 = 0
        var bytes: UInt64 = 0

        mutating func record(_ arrival: ReceivedDatagramSizes) {
            self.datagrams &+= UInt64(arrival.datagramCount)
            self.bytes &+= UInt64(arrival.byteCount)
        }

        fileprivate mutating func merge(_ other: DirectionCounters) {
            self.datagrams &+= other.datagrams
            self.bytes &+= other.bytes
        }
    }

    /// Datagrams received from clients.
    var requests = DirectionCounters()
    /// Datagrams received from backends.
    var responses = DirectionCounters()
    /// Dropped datagrams, indexed by ``DatagramDropReason``; allocated lazily.
    private var dropCounts: [UInt64] = []
    /// Finished sessions, indexed by ``UDPSessionEndReason``; allocated lazily.
    private var endReasonCounts: [UInt64] = []

    mutating func countDropped(_ count: Int, _ reason: DatagramDropReason) {
        Self.incrementCounter(
            by: UInt64(count),
            at: Int(reason.rawValue),
            in: &self.dropCounts,
            counterCount: DatagramDropReason.allCases.count
        )
    }

    mutating func countSessionEnd(_ reason: UDPSessionEndReason) {
        Self.incrementCounter(
            by: 1,
            at: Int(reason.rawValue),
            in: &self.endReasonCounts,
            counterCount: UDPSessionEndReason.allCases.count
        )
    }

    mutating func merge(_ other: DatagramMetrics) {
        self.requests.merge(other.requests)
        self.responses.merge(other.responses)
        for (index, count) in other.dropCounts.enumerated() {
            Self.incrementCounter(by: count, at: index, in: &self.dropCounts, counterCount: other.dropCounts.count)
        }
        for (index, count) in other.endReasonCounts.enumerated() {
            Self.incrementCounter(
                by: count,
                at: index,
                in: &self.endReasonCounts,
                counterCount: other.endReasonCounts.count
            )
        }
    }

    var report: ListenerReport.UDPStats {
        var report = ListenerReport.UDPStats()
        report.forwardedByDirection = [
            "in": Int(clamping: self.requests.datagrams), "out": Int(clamping: self.responses.datagrams),
        ]
        report.bytesByDirection = [
            "in": Int(clamping: self.requests.bytes), "out": Int(clamping: self.responses.bytes),
        ]
        report.dropsByReason = self.dropCounts.keyedByName(DatagramDropReason.allCases.map(\.name))
        report.endedSessionsByReason = self.endReasonCounts.keyedByName(UDPSessionEndReason.allCases.map(\.name))
        return report
    }

    private static func incrementCounter(
        by amount: UInt64,
        at index: Int,
        in counters: inout [UInt64],
        counterCount: Int
    ) {
        if counters.isEmpty { counters = Array(repeating: 0, count: counterCount) }
        counters[index] &+= amount
    }
}
