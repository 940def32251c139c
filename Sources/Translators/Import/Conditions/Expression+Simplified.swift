import ConfigurationReader

extension ConditionExpression {
    /// The condition without the alternatives that require both a test and its negation, or nil if it has none.
    var withoutContradictions: Self? {
        guard !hasUnknownCondition, let all = disjunctiveNormalForm()?.map({ $0.compactMap { $0 } }) else { return nil }
        let possible: [[RequestCondition]] = all.filter { tests in
            !tests.contains {
                $0.isNegated && tests.contains(RequestCondition(subject: $0.subject, patterns: $0.patterns))
            }
        }
        return possible.count == all.count ? nil : .any(possible.map { .all($0.map { .condition($0) }) })
    }

    /// The conditions that must all hold.
    var conjuncts: [Self] {
        switch simplified {
        case .all(let parts): parts.flatMap(\.conjuncts)
        case .constant(true): []
        case let other: [other]
        }
    }

    /// The condition without terms that are always true.
    ///
    /// Tests of the listener's port or use of TLS are not evaluated.
    var simplified: Self {
        switch self {
        case .all(let parts):
            let rest = parts.map(\.simplified).filter { $0 != .constant(true) }
            return rest.isEmpty ? .constant(true) : rest.count == 1 ? rest[0] : .all(rest)
        case .any(let parts):
            let rest = parts.map(\.simplified)
            return rest.contains(.constant(true)) ? .constant(true) : rest.count == 1 ? rest[0] : .any(rest)
        default: return self
        }
    }
}
