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
        /// A value in a JSON body, identified by its index among the JSON pointers that the routes read.
        case json(Int)
        /// A form field, identified by its index among the form fields that the routes read.
        case form(Int)
        case whole
    }

    /// The maximum size of a matching body, in bytes.
    let maxBodySize: Int
    private let source: Source
    private let matcher: ValueMatcher

    /// Compiles a request body condition, and registers its JSON pointer or form field in `attributes`.
    ///
    /// - Throws: ``RegularExpression/Failure``.
    init(_ body: Route.Body, _ attributes: inout RequestAttributeRegistry) throws {
        self.maxBodySize = body.maxBodyBytes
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
            if case .form = self.source, !request.attributeCache.isURLEncodedForm(request) { return .fails }
            return .needsBody
        case .whole(let body):
            guard body.count <= self.maxBodySize else { return .fails }
            if case .form = self.source, !request.attributeCache.isURLEncodedForm(request) { return .fails }
            return self.matches(body, request) ? .matches : .fails
        }
    }

    private func matches(_ body: UnsafeRawBufferPointer, _ request: RouteMatchContext) -> Bool {
        let budget = request.budget
        guard budget.tryChargeSteps(1) else { return false }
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
                return self.requiresOnlyPresence
            case .container: return self.requiresOnlyPresence
            }
        }
    }

    private var matchesMissingValue: Bool { if case .present(false) = self.matcher { true } else { false } }
    private var requiresOnlyPresence: Bool { if case .present(true) = self.matcher { true } else { false } }

    private func matches(text: UnsafeRawBufferPointer, _ budget: RuleMatchingCPUBudget) -> Bool {
        switch self.matcher {
        case .text(let wanted): wanted.isEqual(to: text)
        case .literal: false
        case .prefix(let prefix): prefix.isPrefix(of: text)
        case .regex(let regex): regex.matches(text, within: budget) ?? false
        case .present(let wanted): wanted
        }
    }
}
