extension FixedWidthInteger {
    /// Truncates a `Double` and clamps it to this type's range instead of trapping; NaN becomes 0.
    @inlinable
    package init(clamping value: Double) {
        self = value.isNaN ? 0 : Self(exactly: value.rounded(.towardZero)) ?? (value < 0 ? .min : .max)
    }
}
