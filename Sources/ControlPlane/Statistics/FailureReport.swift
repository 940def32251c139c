package import Base

/// The evidence against a backend that fails more than the others.
package struct FailureReport: BinaryPackable, Codable, Sendable, Equatable {
    /// The percentage of the backend's latest requests that failed.
    package var percent: Int = 0
    /// Nil if only other members have seen its failures.
    package var lastError: String?
    /// Why the backend still gets traffic; nil if it gets none.
    package var trafficReason: String?

    private enum CodingKeys: String, CodingKey {
        case percent, lastError = "last_error", trafficReason = "traffic_reason"
    }

    package init() {}

    package var summary: String {
        let error: String = lastError.map { " (last: \($0))" } ?? ""
        let traffic: String = trafficReason.map { "; still gets traffic \($0)" } ?? ""
        return "failed \(percent)% of its recent requests" + error + traffic
    }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&percent)
        packer.packString(&lastError)
        packer.packString(&trafficReason)
    }
}
