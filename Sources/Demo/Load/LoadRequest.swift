import NIOCore

/// A generated request and its start time.
struct LoadRequest {
    let began: NIODeadline
    /// The nodes not yet tried, in order.
    var untriedNodes: [Int]
}
