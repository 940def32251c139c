/// The load reports that other members asked this node to relay, queued until the next gossip interval.
struct LoadReportRelayBatch: Sendable {
    private static let maxBytes = 256 << 10
    private var reports: [(origin: MemberIdentity, body: [UInt8])] = []
    private(set) var byteCount = 0

    /// Adds the body of a member's load message and returns whether it fit.
    mutating func addReport(_ body: [UInt8], from origin: MemberIdentity) -> Bool {
        let size = body.count + origin.name.utf8.count + 16
        guard byteCount + size <= Self.maxBytes else { return false }
        byteCount += size
        reports.append((origin, body))
        return true
    }

    /// Removes all reports and returns them in as few payloads of at most `maxPayloadBytes` bytes as possible.
    mutating func takePayloads(maxPayloadBytes: Int) -> [[UInt8]] {
        guard !reports.isEmpty else { return [] }
        var payloads: [[UInt8]] = []
        var writer = PayloadWriter(maxBytes: maxPayloadBytes)
        for report in reports where !writer.writeRelayedLoadReport(origin: report.origin, body: report.body) {
            if !writer.isEmpty { payloads.append(writer.bytes) }
            writer = PayloadWriter(maxBytes: maxPayloadBytes)
            writer.writeRelayedLoadReport(origin: report.origin, body: report.body)
        }
        if !writer.isEmpty { payloads.append(writer.bytes) }
        reports.removeAll()
        byteCount = 0
        return payloads
    }
}
