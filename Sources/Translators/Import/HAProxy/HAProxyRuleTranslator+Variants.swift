import ConfigurationReader

// Apus has no conditional rules within a route, so each distinct condition splits a route in two.
extension HAProxyRuleTranslator {
    /// A copy of a route for one combination of conditions.
    private struct Variant {
        var when: ConditionExpression
        var route: ImportedRoute
        var paths: [ConditionalPathRewrite.Kind] = []
        /// The conditions that are known to be true or false for the requests that reach this copy.
        var results: [ConditionExpression: Bool] = [.constant(true): true]
    }

    static func applyingModifications(to step: RoutingTreeNode, _ changes: [RouteModification])
        -> RoutingTreeNode
    {
        switch step {
        case .group(let when, let inner): return .group(when, inner.map { applyingModifications(to: $0, changes) })
        case .route(let when, let route):
            var variants: [Variant] = [Variant(when: when, route: route)]
            for change in changes {
                variants = variants.flatMap { variant -> [Variant] in
                    let route: ImportedRoute = variant.route
                    guard
                        route.isProxied || change.appliesToLocalResponses
                            || change.isRateLimit && 200..<300 ~= route.fixedStatus ?? 0,
                        variant.results[change.when] != false
                    else { return [variant] }
                    var changed = change.replacementResponse.map { route.replacingAction(with: $0) } ?? route
                    if change.pathRewrite != nil {
                        (changed.settings["rewrite.path"], changed.settings["rewrite.path_prefix"]) = (nil, nil)
                    }
                    change.apply(&changed.settings)
                    if let captures = change.captures { changed.pathCaptures = captures }
                    // Redirects do not require basic authentication, because their target is not secret.
                    if changed.actionSettings["redirect"] != nil { changed.settings["basic_auth"] = nil }
                    var (matching, other): (Variant, Variant) = (variant, variant)
                    matching.route = changed
                    matching.paths += [change.pathRewrite].compactMap { $0 }
                    if variant.results[change.when] == true { return [matching] }
                    matching.when = .all([variant.when, change.when])
                    (matching.results[change.when], other.results[change.when]) = (true, false)
                    return [matching, other]
                }
            }
            for index in variants.indices where variants[index].route.isProxied {
                variants[index].route.settings.applyRequestOverrides(from: route.settings)
                // Apply the route's own path rewrite last: it comes from an HAProxy `backend`, whose rules run after the frontend's.
                variants[index].route.combineRewrites(variants[index].paths + [route.pathRewrite].compactMap { $0 })
            }
            if variants.count == 1 { return .route(variants[0].when, variants[0].route) }
            return .group(.constant(true), variants.map { .route($0.when, $0.route) })
        }
    }
}

extension ImportedRoute {
    /// Replaces this route's action with a local response.
    fileprivate func replacingAction(with response: Self) -> Self {
        var route = response
        (route.match, route.origin, route.comments) = (match, origin, comments + response.comments)
        return route
    }
}
