import NIOCore

/// A request from the moment a client wanted it.
struct LoadRequest {
    let began: NIODeadline
    /// Nodes that it has not been offered to yet, in order.
    var rest: [Int]
}
