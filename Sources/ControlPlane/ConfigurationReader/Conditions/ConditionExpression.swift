/// A boolean combination of conditions from another proxy's configuration.
package indirect enum ConditionExpression: Hashable {
    case constant(Bool)
    case condition(RequestCondition)
    /// The client's connection uses TLS.
    case secure
    /// The client has connected to this port.
    case port(Int)
    /// A condition from another proxy's configuration that Apus cannot express.
    case unknown(String)
    case not(ConditionExpression)
    case all([ConditionExpression])
    case any([ConditionExpression])

    /// Properties shared by all requests on a listener.
    package struct ListenerInfo: Hashable {
        /// Whether the listener uses TLS.
        package var usesTLS: Bool
        /// The listener's port; nil for a Unix socket.
        package var port: Int?

        package init(usesTLS: Bool = false, port: Int? = nil) {
            (self.usesTLS, self.port) = (usesTLS, port)
        }
    }

    package static func condition(_ subject: RequestCondition.Subject, _ patterns: [StringMatchPattern]) -> Self {
        .condition(RequestCondition(subject: subject, patterns: patterns))
    }

    /// Simplifies the expression by replacing TLS and port conditions with their constant values on this listener.
    package func simplified(for listener: ListenerInfo) -> Self {
        switch self {
        case .constant, .condition, .unknown: return self
        case .secure: return .constant(listener.usesTLS)
        case .port(let port): return .constant(listener.port == port)
        case .not(let inner): return inner.simplified(for: listener).negated(for: listener)
        case .all(let parts): return Self.simplifiedAllOrAny(parts, for: listener, isConjunction: true)
        case .any(let parts): return Self.simplifiedAllOrAny(parts, for: listener, isConjunction: false)
        }
    }

    /// Returns the negation of this expression, simplified using the listener's known port and TLS setting.
    private func negated(for listener: ListenerInfo) -> Self {
        switch self {
        case .constant(let value): .constant(!value)
        case .condition(let condition): .condition(condition.negated)
        case .not(let inner): inner
        case .secure, .port, .unknown: self
        case .all(let parts): Self.simplifiedAllOrAny(parts.map { .not($0) }, for: listener, isConjunction: false)
        case .any(let parts): Self.simplifiedAllOrAny(parts.map { .not($0) }, for: listener, isConjunction: true)
        }
    }

    private static func simplifiedAllOrAny(_ operands: [Self], for listener: ListenerInfo, isConjunction: Bool) -> Self
    {
        var rest: [Self] = []
        for part in operands.map({ $0.simplified(for: listener) }) {
            switch part {
            case .constant(isConjunction): continue
            case .constant: return .constant(!isConjunction)
            case .all(let inner) where isConjunction: rest += inner
            case .any(let inner) where !isConjunction: rest += inner
            default: rest.append(part)
            }
        }
        rest = mergedBySubject(rest, areNegated: isConjunction)
        guard rest.count != 1 else { return rest[0] }
        return rest.isEmpty ? .constant(isConjunction) : isConjunction ? .all(rest) : .any(rest)
    }

    /// Merges conditions that test the same request property, such as the path, into one condition with all their patterns.
    private static func mergedBySubject(_ operands: [Self], areNegated: Bool) -> [Self] {
        var merged: [Self] = []
        for part in operands {
            guard case .condition(let condition) = part, condition.isNegated == areNegated,
                let index = merged.firstIndex(where: { other in
                    guard case .condition(let other) = other else { return false }
                    return other.subject == condition.subject && other.isNegated == areNegated
                }), case .condition(var other) = merged[index]
            else {
                merged.append(part)
                continue
            }
            other.patterns += condition.patterns.filter { !other.patterns.contains($0) }
            merged[index] = .condition(other)
        }
        return merged
    }

    /// Returns the disjunctive normal form: an OR of lists of ANDed conditions.
    ///
    /// Unsupported conditions are nil. The result is nil if it would exceed ``maxAlternatives`` lists.
    package func disjunctiveNormalForm(isNegated: Bool = false) -> [[RequestCondition?]]? {
        switch self {
        case .constant(let value): return value != isNegated ? [[]] : []
        case .condition(let condition): return [[isNegated ? condition.negated : condition]]
        case .secure, .port, .unknown: return [[nil]]
        case .not(let inner): return inner.disjunctiveNormalForm(isNegated: !isNegated)
        case .all(let parts):
            return isNegated
                ? Self.disjunction(of: parts, isNegated: isNegated) : Self.conjunction(of: parts, isNegated: isNegated)
        case .any(let parts):
            return isNegated
                ? Self.conjunction(of: parts, isNegated: isNegated) : Self.disjunction(of: parts, isNegated: isNegated)
        }
    }

    private static let maxAlternatives = 64

    private static func disjunction(of operands: [Self], isNegated: Bool) -> [[RequestCondition?]]? {
        var sum: [[RequestCondition?]] = []
        for part in operands {
            guard let more = part.disjunctiveNormalForm(isNegated: isNegated) else { return nil }
            sum += more
        }
        return sum.count > maxAlternatives ? nil : sum
    }

    private static func conjunction(of operands: [Self], isNegated: Bool) -> [[RequestCondition?]]? {
        var product: [[RequestCondition?]] = [[]]
        for part in operands {
            guard let more = part.disjunctiveNormalForm(isNegated: isNegated) else { return nil }
            product = product.flatMap { one in more.map { one + $0 } }
            if product.count > maxAlternatives { return nil }
        }
        return product
    }

    /// Whether the expression contains an unsupported condition.
    package var hasUnknownCondition: Bool {
        switch self {
        case .unknown: true
        case .constant, .condition, .secure, .port: false
        case .not(let inner): inner.hasUnknownCondition
        case .all(let parts), .any(let parts): parts.contains(where: \.hasUnknownCondition)
        }
    }
}
