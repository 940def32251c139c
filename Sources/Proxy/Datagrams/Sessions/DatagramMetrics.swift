import Statistics

/// The counters of one UDP listener on one event loop.
struct DatagramMetrics: Sendable {
    /// Datagram and byte counters for one direction of traffic.
    struct DirectionCounters: Sendable {
        var datagrams: UInt64 = 0
        var bytes: UInt64 = 0

        mutating func count(_ arrival: ReceivedDatagrams) {
            self.datagrams &+= UInt64(arrival.count)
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

    mutating func countDropped(_ count: Int, _ loss: DatagramDropReason) {
        Self.add(UInt64(count), at: Int(loss.rawValue), to: &self.dropCounts, count: DatagramDropReason.allCases.count)
    }

    mutating func countSessionEnd(_ end: UDPSessionEndReason) {
        Self.add(1, at: Int(end.rawValue), to: &self.endReasonCounts, count: UDPSessionEndReason.allCases.count)
    }

    mutating func merge(_ other: DatagramMetrics) {
        self.requests.merge(other.requests)
        self.responses.merge(other.responses)
        for (index, count) in other.dropCounts.enumerated() {
            Self.add(count, at: index, to: &self.dropCounts, count: other.dropCounts.count)
        }
        for (index, count) in other.endReasonCounts.enumerated() {
            Self.add(count, at: index, to: &self.endReasonCounts, count: other.endReasonCounts.count)
        }
    }

    var report: ListenerReport.Datagrams {
        var report = ListenerReport.Datagrams()
        report.forwardedByDirection = [
            "in": Int(clamping: self.requests.datagrams), "out": Int(clamping: self.responses.datagrams),
        ]
        report.bytes = ["in": Int(clamping: self.requests.bytes), "out": Int(clamping: self.responses.bytes)]
        report.dropsByReason = self.dropCounts.keyedByName(DatagramDropReason.allCases.map(\.name))
        report.endedSessionsByReason = self.endReasonCounts.keyedByName(UDPSessionEndReason.allCases.map(\.name))
        return report
    }

    private static func add(_ value: UInt64, at index: Int, to counts: inout [UInt64], count: Int) {
        if counts.isEmpty { counts = Array(repeating: 0, count: count) }
        counts[index] &+= value
    }
}
