import FastCGI
import HTTPWire
import Routing

/// Redirects `/db` to `/db/` for an application with that `fastcgi.prefix`.
///
/// Without the slash, browsers would resolve the start page's relative links outside the application.
final class ScriptPrefixRedirectFilter: HTTPFilter {
    private let prefixes: [[UInt8]]

    /// Returns nil unless an application of the route has a prefix and a start page.
    init?(_ route: RouteActions) {
        self.prefixes = route.settings.fastCGIByPool.values
            .filter { !$0.prefix.isEmpty && $0.rule.script(for: "/") != nil }
            .map { Array($0.prefix.utf8) }
        if self.prefixes.isEmpty { return nil }
    }

    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        guard context.method == .get || context.method == .head, !context.hasInvalidRewrite,
            context.requestChanges?.staticFilePath(forRequestPath: request.path).isEmpty == true,
            self.prefixes.contains(RequestPath.normalized(request.path))
        else { return .next }
        return .respond(.directoryRedirect(for: request))
    }
}
