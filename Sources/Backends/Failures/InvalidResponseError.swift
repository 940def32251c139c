package import HTTPWire

/// The protocol violation for which a backend's response is rejected, as shown in logs and metrics.
package struct InvalidResponseError: Error, Hashable, Sendable {
    /// A description of the violated rule.
    package let rule: String
    /// The name of the offending header, unless the rule's description already names it.
    var header: String?

    package init(_ rule: String, header: String? = nil) {
        self.rule = rule
        self.header = header
    }

    /// The rule, followed by the header name if there is one.
    package var message: String { self.header.map { "\(self.rule): \($0)" } ?? self.rule }

    package init(_ error: HeadParseError) {
        self.init("\(error.reason)")
    }

    /// Wraps an error in a chunked body.
    package init(_ error: ChunkedError) {
        self.init("\(error.reason)")
    }
}
