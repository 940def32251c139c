import ApusConfiguration

extension ConditionExpression {
    /// The expression without terms that are always true.
    ///
    /// Terms that depend on the listener are kept.
    var resolvedAlone: Self {
        switch self {
        case .all(let parts):
            let rest = parts.map(\.resolvedAlone).filter { $0 != .constant(true) }
            return rest.isEmpty ? .constant(true) : rest.count == 1 ? rest[0] : .all(rest)
        case .any(let parts):
            let rest = parts.map(\.resolvedAlone)
            return rest.contains(.constant(true)) ? .constant(true) : rest.count == 1 ? rest[0] : .any(rest)
        default: return self
        }
    }
}
