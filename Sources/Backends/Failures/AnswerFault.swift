package import HTTPWire

/// The protocol violation for which a backend's response is rejected, as shown in logs and metrics.
package struct InvalidResponseError: Error, Hashable, Sendable {
    /// A description of the violated rule.
    package let rule: String
    /// The offending header, if the rule is not specific to one.
    var field: String?

    package init(_ rule: String, field: String? = nil) {
        self.rule = rule
        self.field = field
    }

    /// The rule, followed by the header name if there is one.
    package var text: String { self.field.map { "\(self.rule): \($0)" } ?? self.rule }

    package init(_ error: HeadParseError) {
        self.init("\(error.reason)")
    }

    /// Wraps an error in a chunked body.
    package init(_ error: ChunkedError) {
        self.init("\(error.reason)")
    }
}
