extension Duration {
    /// Parses a duration in configuration syntax (`250ms`, `5s`, `2m`, `1h`); nil if invalid.
    package init?(text: String) {
        guard let duration = Quantity.duration(text) else { return nil }
        self = duration
    }

    /// The duration in configuration syntax, with millisecond precision.
    package var text: String { Quantity.format(self) }
}
