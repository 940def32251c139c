/// The request data that one event loop buffers, such as for body routing and mirroring.
struct PerLoopRequestBufferUsage {
    /// The most request bytes that one event loop buffers.
    ///
    /// Beyond it, mirroring stops and requests that need more buffering for routing get 503.
    private static let maxBytes = 64 << 20

    var bufferedBytes = 0 { didSet { self.nodeBudget.adjustBufferedBytes(by: self.bufferedBytes - oldValue) } }
    var nodeBudget = RequestBufferBudget()

    var isBelowLimit: Bool { self.bufferedBytes < Self.maxBytes }
    /// Whether there is enough memory to buffer request bodies that could be streamed to the backend instead.
    var hasCapacityForOptionalBuffering: Bool { self.isBelowLimit && self.nodeBudget.hasCapacityForOptionalBuffering }
}
