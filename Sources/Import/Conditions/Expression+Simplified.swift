import ApusConfiguration

extension ConditionExpression {
    /// The expression without terms that are always true.
    ///
    /// Terms that depend on the listener are kept.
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
