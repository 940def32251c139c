/// A measurement of the node's memory against its limit.
struct MemoryUsage {
    /// The fraction of the limit by which optional memory may take the node past its thresholds.
    private static let optionalAllowance: Double = 0.05

    /// The anonymous memory, which leaves out the program's own pages because the kernel can reclaim them.
    let bytes: Int
    /// The part of ``bytes`` that is ``OptionalMemory``.
    let optionalBytes: Int
    let limit: Int

    var fraction: Double { Double(self.bytes) / Double(self.limit) }

    /// The bytes that are left for more optional memory; negative if it should shrink.
    var room: Int { Int(AdaptiveConnectionLimit.memoryLowWatermark * Double(self.limit)) - self.bytes }

    /// The fraction of the limit by which to end transfers and reject clients.
    ///
    /// It leaves out optional memory as far as is safe, so that a request fails only if it would without that memory.
    var pressure: Double {
        self.fraction - min(Self.optionalAllowance, Double(self.optionalBytes) / Double(self.limit))
    }

    /// The least that stalled transfers must hold together to count as the cause of a shortage.
    var minStalledBytes: Int {
        self.limit / 16 + (self.fraction < MemoryGuard.threshold + Self.optionalAllowance ? self.optionalBytes : 0)
    }
}
