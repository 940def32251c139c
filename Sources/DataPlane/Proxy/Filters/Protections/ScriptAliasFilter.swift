import FastCGI
import HTTPWire
import Routing

/// Submits a request to the protections of the script that it will run.
final class ScriptAliasFilter: HTTPFilter {
    private let rules: Set<ScriptRule>
    private let prefixes: Set<[UInt8]>

    /// Returns nil if the route has no FastCGI pool.
    init?(_ route: RouteActions) {
        self.rules = Set(route.settings.fastCGIByPool.values.map(\.rule))
        self.prefixes = Set(route.settings.fastCGIByPool.values.map { Array($0.prefix.utf8) }.filter { !$0.isEmpty })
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
                publishedUnder: self.prefixes,
                then: .next
            )
        }
    }
}

extension FilterResult {
    /// Returns `result`, subject to the protections of `aliases`, which are based on the rewritten path.
    ///
    /// A script's address is below its application's prefix, whichever rewrite has led to it.
    static func checking(
        _ aliases: [PathAlias],
        of request: RequestView,
        rewrittenTo path: [UInt8],
        publishedUnder prefixes: Set<[UInt8]> = [],
        then result: Self
    ) -> Self {
        guard !aliases.isEmpty || !prefixes.isEmpty else { return result }
        let original: [UInt8] = RequestPath.normalized(request.path)
        var others: [PathAlias] = aliases.compactMap { $0.undoingRewrite(of: original, to: path) }
        for prefix in prefixes where original != path && original != prefix + path {
            others += ([PathAlias(path)] + aliases).compactMap { $0.undoingRewrite(of: prefix + path, to: path) }
        }
        return .checkAliases(others.filter { $0.path != original }, then: result)
    }
}
