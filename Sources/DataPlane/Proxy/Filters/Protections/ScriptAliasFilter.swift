import FastCGI
import HTTPWire
import Routing

/// Submits a request to the protections of the script that it will run.
final class ScriptAliasFilter: HTTPFilter {
    private let rules: Set<ScriptRule>

    /// Returns nil if the route has no FastCGI pool.
    init?(_ route: RouteActions) {
        self.rules = Set(route.settings.fastCGIByPool.values.map(\.rule))
        if self.rules.isEmpty { return nil }
    }

    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        guard context.hasProtectedRoutes, !context.hasInvalidRewrite else { return .next }
        let rewritten: [UInt8] =
            context.requestChanges?.staticFilePath(forRequestPath: request.path) ?? Array(request.path)
        return (rewritten.isEmpty ? [UInt8(ascii: "/")] : rewritten).withUnsafeBytes { path in
            .checking(
                self.rules.flatMap { $0.aliases(of: path) },
                of: request,
                rewrittenTo: RequestPath.normalized(path),
                then: .next
            )
        }
    }
}

extension FilterResult {
    /// Returns `result`, subject to the protections of `aliases`, which are based on the rewritten path.
    static func checking(_ aliases: [PathAlias], of request: RequestView, rewrittenTo path: [UInt8], then result: Self)
        -> Self
    {
        guard !aliases.isEmpty else { return result }
        let original: [UInt8] = RequestPath.normalized(request.path)
        let others: [PathAlias] = aliases.compactMap { $0.undoingRewrite(of: original, to: path) }
        return .checkAliases(others.filter { $0.path != original }, then: result)
    }
}
