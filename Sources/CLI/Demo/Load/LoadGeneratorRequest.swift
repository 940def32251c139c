import NIOCore

/// A generated request and its start time.
struct LoadGeneratorRequest {
    let startTime: NIODeadline
    /// The indices of the nodes that this request has not tried yet, in failover order.
    var untriedNodeIndices: [Int]
}
