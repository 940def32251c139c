import ApusConfiguration
import HTTPWire

/// A route's condition on the body of a request.
final class BodyCondition: Sendable {
    enum MatchResult {
        case matches
        case fails
        /// The condition cannot be evaluated until the request body has been read, or is too expensive for it.
        case needsBody
    }

    private enum ValueMatcher: Sendable {
        case text([UInt8])
        case literal([UInt8])
        case prefix([UInt8])
        case regex(RegularExpression)
        case present(Bool)
    }

    enum Source: Sendable {
        /// A value in a JSON body, identified by its index among the JSON pointers that the routes read.
        case json(Int)
        /// A form field, identified by its index among the form fields that the routes read.
        case form(Int)
        case whole
    }

    /// The maximum size of a matching body, in bytes; `Int.max` without a `limit`.
    let maxBodySize: Int
    let source: Source
    private let matcher: ValueMatcher

    /// Compiles a request body condition, and registers its JSON pointer or form field in `attributes`.
    ///
    /// - Throws: ``RegularExpression/Failure``.
    init(_ body: Route.Body, _ attributes: inout RequestAttributeRegistry) throws {
        self.maxBodySize = body.maxBodyBytes ?? .max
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

    var hasLimit: Bool { self.maxBodySize != .max }
    var readsAttribute: Bool { if case .whole = self.source { false } else { true } }
    var regex: RegularExpression? { if case .regex(let regex) = self.matcher { regex } else { nil } }

    /// Evaluates the condition.
    ///
    /// A body that is missing, exceeds the limit or is in another format does not match.
    func evaluate(_ request: RouteMatchContext) -> MatchResult {
        switch request.body {
        case .unusable: return .fails
        case .unread: return self.mayMatch(request) ? .needsBody : .fails
        case .scanned(let scan): return self.mayMatch(request) ? scan.result(of: self, request) : .fails
        case .whole(let body):
            guard body.count <= self.maxBodySize, self.acceptsType(of: request) else { return .fails }
            return self.matches(body, request) ? .matches : .fails
        }
    }

    /// Whether the request's `Content-Length` and `Content-Type` allow a match.
    private func mayMatch(_ request: RouteMatchContext) -> Bool {
        if case .length(let length) = request.parser.request.framing, length > UInt64(self.maxBodySize) { return false }
        return self.acceptsType(of: request)
    }

    private func acceptsType(of request: RouteMatchContext) -> Bool {
        if case .form = self.source { return request.attributeCache.isURLEncodedForm(request) }
        return true
    }

    private func matches(_ body: UnsafeRawBufferPointer, _ request: RouteMatchContext) -> Bool {
        let budget = request.budget
        guard budget.tryChargeSteps(1) else { return false }
        switch self.source {
        case .whole: return self.regex?.matches(body, within: budget) ?? false
        case .form(let field):
            return self.result(for: request.attributeCache.formField(field, in: body, budget), budget) == .matches
        case .json(let pointer):
            return self.result(for: request.attributeCache.jsonValue(pointer, in: body, budget), budget) == .matches
        }
    }

    func result(for value: URLEncodedFormScanner.LookupResult, _ budget: RuleMatchingCPUBudget) -> MatchResult {
        switch value {
        case .ambiguous: .fails
        case .missing: self.result(isPresent: false)
        case .found(let text): text.withUnsafeBytes { self.result(text: $0, budget) }
        }
    }

    func result(for value: JSONScanner.LookupResult, _ budget: RuleMatchingCPUBudget) -> MatchResult {
        switch value {
        case .ambiguous: return .fails
        case .missing: return self.result(isPresent: false)
        case .string(let text): return text.withUnsafeBytes { self.result(text: $0, budget) }
        case .literal(let text):
            if case .literal(text) = self.matcher { return .matches }
            return self.result(isPresent: true)
        case .container: return self.result(isPresent: true)
        }
    }

    private func result(isPresent: Bool) -> MatchResult {
        if case .present(isPresent) = self.matcher { .matches } else { .fails }
    }

    private func result(text: UnsafeRawBufferPointer, _ budget: RuleMatchingCPUBudget) -> MatchResult {
        let isMatch: Bool? =
            switch self.matcher {
            case .text(let wanted): wanted.isEqual(to: text)
            case .literal: false
            case .prefix(let prefix): prefix.isPrefix(of: text)
            case .regex(let regex): text.count > CapturedBodyValue.maxBytes ? nil : regex.matches(text, within: budget)
            case .present(let wanted): wanted
            }
        return isMatch.map { $0 ? .matches : .fails } ?? .needsBody
    }
}
