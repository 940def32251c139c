package import HTTPWire

/// The protocol violation for which a backend's response is rejected, as shown in logs and metrics.
package struct InvalidResponseError: Error, Hashable, Sendable {
    /// A description of the violated rule.
    package let violatedRule: String
    /// The name of the offending header, unless the rule's description already names it.
    var offendingHeaderName: String?

    package init(_ rule: String, header: String? = nil) {
        self.violatedRule = rule
        self.offendingHeaderName = header
    }

    /// The rule, followed by the header name if there is one.
    package var message: String { self.offendingHeaderName.map { "\(self.violatedRule): \($0)" } ?? self.violatedRule }

    package init(_ error: HeadParseError) {
        self.init("\(error.reason)")
    }

    /// Wraps an error in a chunked body.
    package init(_ error: ChunkedError) {
        self.init("\(error.reason)")
    }
}
