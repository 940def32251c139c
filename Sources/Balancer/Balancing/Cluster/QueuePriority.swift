/// The priority of a request in a pool's queue; the cases are in the order in which they are served.
package enum QueuePriority: UInt8, Sendable, CaseIterable {
    case high, normal, low

    /// The name in the configuration and in metrics.
    package var name: String {
        switch self {
        case .high: "high"
        case .normal: "normal"
        case .low: "low"
        }
    }

    package func isAbove(_ other: QueuePriority) -> Bool { rawValue < other.rawValue }
}
