import Statistics

/// The counters of one UDP listener on one event loop.
struct DatagramMetrics: Sendable {
    /// Datagrams in one direction, and their bytes.
    struct Flow: Sendable {
        var datagrams: UInt64 = 0
        var bytes: UInt64 = 0

        mutating func count(_ arrival: ReceivedDatagrams) {
            self.datagrams &+= UInt64(arrival.count)
            self.bytes &+= UInt64(arrival.bytes)
        }

        fileprivate mutating func merge(_ other: Flow) {
            self.datagrams &+= other.datagrams
            self.bytes &+= other.bytes
        }
    }

    /// Datagrams received from clients.
    var requests = Flow()
    /// Datagrams received from backends.
    var responses = Flow()
    /// Dropped datagrams, indexed by ``DatagramDropReason``; allocated lazily.
    private var losses: [UInt64] = []
    /// Finished sessions, indexed by ``UDPSessionEndReason``; allocated lazily.
    private var ends: [UInt64] = []

    mutating func countDropped(_ count: Int, _ loss: DatagramDropReason) {
        Self.add(UInt64(count), at: Int(loss.rawValue), to: &self.losses, count: DatagramDropReason.allCases.count)
    }

    mutating func countEnd(_ end: UDPSessionEndReason) {
        Self.add(1, at: Int(end.rawValue), to: &self.ends, count: UDPSessionEndReason.allCases.count)
    }

    mutating func merge(_ other: DatagramMetrics) {
        self.requests.merge(other.requests)
        self.responses.merge(other.responses)
        for (index, count) in other.losses.enumerated() {
            Self.add(count, at: index, to: &self.losses, count: other.losses.count)
        }
        for (index, count) in other.ends.enumerated() {
            Self.add(count, at: index, to: &self.ends, count: other.ends.count)
        }
    }

    var report: ListenerReport.Datagrams {
        var report = ListenerReport.Datagrams()
        report.passed = ["in": Int(clamping: self.requests.datagrams), "out": Int(clamping: self.responses.datagrams)]
        report.bytes = ["in": Int(clamping: self.requests.bytes), "out": Int(clamping: self.responses.bytes)]
        report.losses = self.losses.named(DatagramDropReason.allCases.map(\.name))
        report.ends = self.ends.named(UDPSessionEndReason.allCases.map(\.name))
        return report
    }

    private static func add(_ value: UInt64, at index: Int, to counts: inout [UInt64], count: Int) {
        if counts.isEmpty { counts = Array(repeating: 0, count: count) }
        counts[index] &+= value
    }
}
