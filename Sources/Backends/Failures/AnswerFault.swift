package import HTTPWire

/// The rule that a backend's answer breaks, for which it is refused; log and metrics name it.
package struct AnswerFault: Error, Hashable, Sendable {
    /// In words.
    package let rule: String
    /// The field that breaks the rule, where the rule holds for all fields.
    var field: String?

    package init(_ rule: String, field: String? = nil) {
        self.rule = rule
        self.field = field
    }

    /// The rule, and the field where there is one.
    package var text: String { self.field.map { "\(self.rule): \($0)" } ?? self.rule }

    package init(_ error: HeadError) {
        self.init("\(error.reason)")
    }

    /// What is wrong with a chunked body.
    package init(_ error: ChunkedError) {
        self.init("\(error.reason)")
    }
}
