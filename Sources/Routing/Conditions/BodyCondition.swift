import ApusConfiguration
import HTTPWire

/// A route's condition on the body of a request.
final class BodyCondition: Sendable {
    enum MatchResult {
        case matches
        case fails
        /// The condition cannot be evaluated until the request body has been read.
        case needsBody
    }

    private enum ValueMatcher: Sendable {
        case text([UInt8])
        case literal([UInt8])
        case prefix([UInt8])
        case regex(RegularExpression)
        case present(Bool)
    }

    private enum Source: Sendable {
        /// A JSON pointer, by its index in ``RequestAttributeIndex``.
        case json(Int)
        /// A form field, by its index in ``RequestAttributeIndex``.
        case form(Int)
        case whole
    }

    /// The maximum size of a matching body, in bytes.
    let maxBodySize: Int
    private let source: Source
    private let matcher: ValueMatcher

    /// Compiles a condition and registers the attributes it reads.
    ///
    /// - Throws: ``RegularExpression/Failure``.
    init(_ body: Route.Body, _ attributes: inout RequestAttributeRegistry) throws {
        self.maxBodySize = body.limit
        self.source =
            switch body.selector {
            case .json(let pointer): .json(attributes.registerJSONPointer(pointer))
            case .form(let name): .form(attributes.registerFormField(name))
            case .whole: .whole
            }
        self.matcher =
            switch body.test {
            case .text(let text): .text(Array(text.utf8))
            case .literal(let text): .literal(Array(text.utf8))
            case .prefix(let text): .prefix(Array(text.utf8))
            case .regex(let pattern): .regex(try RegularExpression(pattern, isUnanchored: body.selector == .whole))
            case .present(let wanted): .present(wanted)
            }
    }

    /// Evaluates the condition.
    ///
    /// A body that is missing, too long or in another format does not match.
    func evaluate(_ request: RouteMatchContext) -> MatchResult {
        switch request.body {
        case .unusable:
            return .fails
        case .unread:
            // Skip reading the body if Content-Length already exceeds the limit.
            if case .length(let length) = request.parser.request.framing, length > UInt64(self.maxBodySize) {
                return .fails
            }
            if case .form = self.source, !request.attributeCache.isForm(request) { return .fails }
            return .needsBody
        case .whole(let body):
            guard body.count <= self.maxBodySize else { return .fails }
            if case .form = self.source, !request.attributeCache.isForm(request) { return .fails }
            return self.matches(body, request) ? .matches : .fails
        }
    }

    private func matches(_ body: UnsafeRawBufferPointer, _ request: RouteMatchContext) -> Bool {
        let budget = request.budget
        guard budget.allows(stepsSinceClockCheck: 1) else { return false }
        switch self.source {
        case .whole:
            guard case .regex(let regex) = self.matcher else { return false }
            return regex.matches(body, within: budget) ?? false
        case .form(let field):
            switch request.attributeCache.formField(field, in: body, budget) {
            case .ambiguous: return false
            case .missing: return self.matchesMissingValue
            case .found(let value): return value.withUnsafeBytes { self.matches(text: $0, budget) }
            }
        case .json(let pointer):
            switch request.attributeCache.jsonValue(pointer, in: body, budget) {
            case .ambiguous: return false
            case .missing: return self.matchesMissingValue
            case .string(let value): return value.withUnsafeBytes { self.matches(text: $0, budget) }
            case .literal(let value):
                if case .literal(let wanted) = self.matcher { return wanted.isEqual(to: value) }
                return self.testsPresence
            case .container: return self.testsPresence
            }
        }
    }

    private var matchesMissingValue: Bool { if case .present(false) = self.matcher { true } else { false } }
    private var testsPresence: Bool { if case .present(true) = self.matcher { true } else { false } }

    private func matches(text: UnsafeRawBufferPointer, _ budget: MatchBudget) -> Bool {
        switch self.matcher {
        case .text(let wanted): wanted.isEqual(to: text)
        case .literal: false
        case .prefix(let prefix): prefix.isPrefix(of: text)
        case .regex(let regex): regex.matches(text, within: budget) ?? false
        case .present(let wanted): wanted
        }
    }
}
