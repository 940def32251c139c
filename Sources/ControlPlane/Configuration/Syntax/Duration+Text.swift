extension Duration {
    /// Parses a duration in configuration syntax (`250ms`, `5s`, `2m`, `1h`); nil if invalid.
    package init?(configurationText: String) {
        guard let duration = QuantitySyntax.parseDuration(configurationText) else { return nil }
        self = duration
    }

    /// The duration in configuration syntax, with millisecond precision.
    package var configurationText: String { QuantitySyntax.format(self) }
}
