import NIOCore

/// A generated request and its start time.
struct LoadRequest {
    let startTime: NIODeadline
    /// The nodes not yet tried, in order.
    var untriedNodes: [Int]
}
