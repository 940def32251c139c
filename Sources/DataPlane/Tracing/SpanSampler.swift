/// Decides which requests are sampled, and makes the ids of spans.
package struct SpanSampler: Sendable, Equatable {
    /// The denominator of the sampling rate, which is in parts per million.
    package static let rateDenominator = 1_000_000
    /// The trace ID bits that decide sampling: the last seven bytes.
    private static let traceIDMask: UInt64 = (1 << 56) - 1

    /// A trace is sampled if the last seven bytes of its ID are at least this value.
    ///
    /// A service that uses the same rule with a higher rate therefore samples a superset of these traces.
    private let minSampledTraceID: UInt64

    /// Creates a sampler.
    ///
    /// - Parameter ratePerMillion: The sampling rate for new traces, in parts per million.
    package init(ratePerMillion: Int) {
        let ratePerMillion = UInt64(clamping: min(ratePerMillion, Self.rateDenominator))
        self.minSampledTraceID =
            ratePerMillion == Self.rateDenominator
            ? 0 : (1 << 56) - ratePerMillion * ((1 << 56) / UInt64(Self.rateDenominator))
    }

    /// Creates the trace context for a request.
    ///
    /// - Parameters:
    ///   - parent: The client's span, or nil to start a trace.
    ///   - forcedSampling: The request's explicit sampling decision, which takes precedence.
    ///   - randomIDs: Random numbers for the IDs.
    /// - Returns: The context of this node's span.
    package func makeContext(
        parent: TraceContext?,
        forcedSampling: Bool?,
        randomIDs: (UInt64, UInt64, UInt64)
    ) -> TraceContext {
        if let parent { return parent.child(spanID: randomIDs.0, isSampled: forcedSampling ?? parent.isSampled) }
        let isSampled = forcedSampling ?? (randomIDs.2 & Self.traceIDMask >= self.minSampledTraceID)
        let trace = TraceContext.TraceID(high: randomIDs.1, low: randomIDs.2)
        return TraceContext(traceID: trace, spanID: randomIDs.0, flags: isSampled ? 1 : 0)
    }
}
