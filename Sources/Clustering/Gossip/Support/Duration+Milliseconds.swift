extension Duration {
    /// The duration in whole milliseconds, at least 0 and rounded down.
    var wholeMilliseconds: UInt64 {
        guard self > .zero else { return 0 }
        let whole = components.seconds.multipliedReportingOverflow(by: 1_000)
        guard !whole.overflow else { return UInt64(Int64.max) }
        return UInt64(whole.partialValue) &+ UInt64(components.attoseconds / 1_000_000_000_000_000)
    }
}
