/// Load reports that this node will forward to the members of its segment with its next tick.
struct RelayBatch: Sendable {
    private static let maxBytes = 256 << 10
    private var reports: [(origin: MemberIdentity, body: [UInt8])] = []
    private(set) var byteCount = 0

    /// Adds the body of a member's load message and returns whether it fit.
    mutating func add(_ body: [UInt8], of origin: MemberIdentity) -> Bool {
        let size = body.count + origin.name.utf8.count + 16
        guard byteCount + size <= Self.maxBytes else { return false }
        byteCount += size
        reports.append((origin, body))
        return true
    }

    /// Removes all reports and returns them in as few payloads of at most `limit` bytes as possible.
    mutating func takePayloads(limit: Int) -> [[UInt8]] {
        guard !reports.isEmpty else { return [] }
        var payloads: [[UInt8]] = []
        var writer = PayloadWriter(limit: limit)
        for report in reports where !writer.relayedLoad(origin: report.origin, body: report.body) {
            if !writer.isEmpty { payloads.append(writer.bytes) }
            writer = PayloadWriter(limit: limit)
            writer.relayedLoad(origin: report.origin, body: report.body)
        }
        if !writer.isEmpty { payloads.append(writer.bytes) }
        reports.removeAll()
        byteCount = 0
        return payloads
    }
}
