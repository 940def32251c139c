/// A boolean combination of conditions from another proxy's configuration.
package indirect enum ConditionExpression: Hashable {
    case constant(Bool)
    case condition(Condition)
    /// The client speaks TLS to the listener.
    case secure
    /// The client has connected to this port.
    case port(Int)
    /// A condition that Apus has no counterpart for.
    case unknown(String)
    case not(ConditionExpression)
    case all([ConditionExpression])
    case any([ConditionExpression])

    /// Properties shared by all requests on a listener.
    package struct ListenerInfo: Hashable {
        /// Whether the listener uses TLS.
        package var isSecure: Bool
        /// The listener's port; nil for a Unix socket.
        package var port: Int?

        package init(isSecure: Bool = false, port: Int? = nil) {
            (self.isSecure, self.port) = (isSecure, port)
        }
    }

    package static func condition(_ subject: Condition.Subject, _ patterns: [Pattern]) -> Self {
        .condition(Condition(subject: subject, patterns: patterns))
    }

    /// Simplifies the expression for a given listener.
    package func simplified(_ listener: ListenerInfo) -> Self {
        switch self {
        case .constant, .condition, .unknown: return self
        case .secure: return .constant(listener.isSecure)
        case .port(let port): return .constant(listener.port == port)
        case .not(let inner): return inner.simplified(listener).negated(listener)
        case .all(let parts): return Self.joinedOperands(parts, listener, neutral: true)
        case .any(let parts): return Self.joinedOperands(parts, listener, neutral: false)
        }
    }

    /// The negated expression, resolved for a listener.
    private func negated(_ listener: ListenerInfo) -> Self {
        switch self {
        case .constant(let value): .constant(!value)
        case .condition(let condition): .condition(condition.negated)
        case .not(let inner): inner
        case .secure, .port, .unknown: self
        case .all(let parts): Self.joinedOperands(parts.map { .not($0) }, listener, neutral: false)
        case .any(let parts): Self.joinedOperands(parts.map { .not($0) }, listener, neutral: true)
        }
    }

    private static func joinedOperands(_ parts: [Self], _ listener: ListenerInfo, neutral: Bool) -> Self {
        var rest: [Self] = []
        for part in parts.map({ $0.simplified(listener) }) {
            switch part {
            case .constant(neutral): continue
            case .constant: return .constant(!neutral)
            case .all(let inner) where neutral: rest += inner
            case .any(let inner) where !neutral: rest += inner
            default: rest.append(part)
            }
        }
        rest = mergedBySubject(rest, areNegated: neutral)
        guard rest.count != 1 else { return rest[0] }
        return rest.isEmpty ? .constant(neutral) : neutral ? .all(rest) : .any(rest)
    }

    /// Joins conditions on the same subject into one condition with all their patterns.
    private static func mergedBySubject(_ parts: [Self], areNegated: Bool) -> [Self] {
        var merged: [Self] = []
        for part in parts {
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
    package func disjunctiveNormalForm(isNegated: Bool = false) -> [[Condition?]]? {
        switch self {
        case .constant(let value): return value != isNegated ? [[]] : []
        case .condition(let condition): return [[isNegated ? condition.negated : condition]]
        case .secure, .port, .unknown: return [[nil]]
        case .not(let inner): return inner.disjunctiveNormalForm(isNegated: !isNegated)
        case .all(let parts): return isNegated ? Self.disjunction(parts, isNegated) : Self.conjunction(parts, isNegated)
        case .any(let parts): return isNegated ? Self.conjunction(parts, isNegated) : Self.disjunction(parts, isNegated)
        }
    }

    private static let maxAlternatives = 64

    private static func disjunction(_ parts: [Self], _ isNegated: Bool) -> [[Condition?]]? {
        var sum: [[Condition?]] = []
        for part in parts {
            guard let more = part.disjunctiveNormalForm(isNegated: isNegated) else { return nil }
            sum += more
        }
        return sum.count > maxAlternatives ? nil : sum
    }

    private static func conjunction(_ parts: [Self], _ isNegated: Bool) -> [[Condition?]]? {
        var product: [[Condition?]] = [[]]
        for part in parts {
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
