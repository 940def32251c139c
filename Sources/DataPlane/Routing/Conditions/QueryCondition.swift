import ApusConfiguration

/// A route condition on a query parameter.
///
/// By default, a repeated parameter matches if any occurrence does.
struct QueryCondition: Sendable {
    private enum ValueMatcher: Sendable {
        case exact([[UInt8]])
        case prefix([[UInt8]])
        /// A regex, which with `matchesRawValue` is also tried on the undecoded value.
        case regex(RegularExpression, matchesRawValue: Bool)
        case present(Bool)
    }

    /// The parameter's indices among the query parameters that the routes read, for its name as configured and percent-decoded.
    private let parameterNameIndices: [Int]
    private let matcher: ValueMatcher
    private let appliesToAllOccurrences: Bool

    /// Compiles a query parameter condition, and registers the parameter's name in `attributes`.
    ///
    /// - Throws: ``RegularExpression/Failure``.
    init(_ condition: Route.NamedValue, _ attributes: inout RequestAttributeRegistry) throws {
        self.parameterNameIndices = Self.rawAndDecodedForms(condition.name).map {
            attributes.registerQueryParameter($0)
        }
        self.appliesToAllOccurrences = condition.appliesToAllOccurrences
        self.matcher =
            switch condition.value {
            case .exact(let text): .exact(Self.rawAndDecodedForms(text))
            case .prefix(let text): .prefix(Self.rawAndDecodedForms(text))
            case .regex(let pattern):
                .regex(
                    try RegularExpression(pattern),
                    matchesRawValue: pattern.contains("%") || pattern.contains("\\+")
                )
            case .present(let wanted): .present(wanted)
            }
    }

    /// Returns a configured query name or value as written and, if different, percent-decoded.
    ///
    /// The configuration may use either form.
    private static func rawAndDecodedForms(_ text: String) -> [[UInt8]] {
        let written = Array(text.utf8)
        let decoded = written.withUnsafeBytes { QueryEncoding.withDecoded($0) { Array($0) } }
        return decoded == written ? [written] : [written, decoded]
    }

    func matches(_ request: RouteMatchContext) -> Bool {
        var isPresent = false
        for index in self.parameterNameIndices {
            let parameters = request.attributeCache.queryValues(index, of: request)
            guard request.tryChargeCPUBudget(comparisons: 1 + parameters.count) else { return false }
            if self.appliesToAllOccurrences {
                if parameters.contains(where: { !self.matches($0, request) }) { return false }
            } else if parameters.contains(where: { self.matches($0, request) }) {
                return true
            }
            if !parameters.isEmpty { isPresent = true }
        }
        return if case .present(let wanted) = self.matcher { wanted == isPresent } else { self.appliesToAllOccurrences }
    }

    private func matches(_ value: RequestAttributeCache.Parameter, _ request: RouteMatchContext) -> Bool {
        switch self.matcher {
        case .exact(let wanted): value.withDecodedValue { Self.anyValue(in: wanted, equals: $0) }
        case .prefix(let prefixes):
            value.withDecodedValue { decoded in prefixes.contains { $0.isPrefix(of: decoded) } }
        case .regex(let regex, let matchesRawValue):
            value.withDecodedValue { regex.matches($0, inHeadOf: request) }
                || matchesRawValue && regex.matches(value.raw, inHeadOf: request)
        case .present(let wanted): wanted
        }
    }

    private static func anyValue(in candidates: [[UInt8]], equals text: UnsafeRawBufferPointer) -> Bool {
        candidates.contains { $0.isEqual(to: text) }
    }
}
