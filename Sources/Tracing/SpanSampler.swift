/// Decides which requests are sampled, and makes the ids of spans.
package struct SpanSampler: Sendable, Equatable {
    /// The denominator of the sampling rate, which is in parts per million.
    package static let rateScale = 1_000_000
    /// The trace ID bits that decide sampling: the last seven bytes.
    private static let traceIDMask: UInt64 = (1 << 56) - 1

    /// The lowest masked trace ID that is sampled.
    ///
    /// A service that uses the same rule with a higher rate therefore samples a superset of these traces.
    private let threshold: UInt64

    /// Creates a sampler.
    ///
    /// - Parameter share: The sampling rate for new traces, in parts per million.
    package init(share: Int) {
        let share = UInt64(clamping: min(share, Self.rateScale))
        self.threshold = share == Self.rateScale ? 0 : (1 << 56) - share * ((1 << 56) / UInt64(Self.rateScale))
    }

    /// Creates the trace context for a request.
    ///
    /// - Parameters:
    ///   - parent: The client's span, or nil to start a trace.
    ///   - forced: The request's explicit sampling decision, which takes precedence.
    ///   - random: Random numbers for the IDs.
    /// - Returns: The context of this node's span.
    package func makeContext(
        parent: TraceContext?,
        forced: Bool?,
        random: (UInt64, UInt64, UInt64)
    ) -> TraceContext {
        if let parent { return parent.child(span: random.0, isSampled: forced ?? parent.isSampled) }
        let isSampled = forced ?? (random.2 & Self.traceIDMask >= self.threshold)
        let trace = TraceContext.TraceID(high: random.1, low: random.2)
        return TraceContext(trace: trace, span: random.0, flags: isSampled ? 1 : 0)
    }
}
