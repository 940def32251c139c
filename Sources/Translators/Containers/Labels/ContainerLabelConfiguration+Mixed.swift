import ApusConfiguration
import ConfigurationReader

extension ContainerLabelConfiguration {
    /// Makes all routes respond 503 if the container's Apus labels lack an access restriction that its Traefik labels have.
    ///
    /// Apus labels replace Traefik labels, so the restriction would otherwise be lost.
    mutating func blockRoutesIfLessRestricted(than traefikConfiguration: ContainerLabelConfiguration) {
        let problem = "replaces the container's Traefik labels"
        if let route = routes.first(where: { $0.labelSettings.settings["match"] == nil }),
            !traefikConfiguration.routes.isEmpty,
            traefikConfiguration.routes.allSatisfy({ $0.hasInvalidMatch || $0.labelSettings.settings["match"] != nil })
        {
            routes = traefikConfiguration.routes.filter { !$0.hasInvalidMatch }.map(\.routeReturning503)
            blockAllRoutes()
            reportIgnoredLabel(
                route.labelSettings.firstSourceLabelName ?? "",
                "\(problem) but has no match, so the container's routes respond 503; write the whole route as Apus labels"
            )
        } else if let route = routes.first, traefikConfiguration.hasAuthOrClientIPRestriction,
            !hasAuthOrClientIPRestriction
        {
            blockAllRoutes()
            reportIgnoredLabel(
                route.labelSettings.firstSourceLabelName ?? "",
                "\(problem) but lacks the Traefik middleware's access control, so the container's routes respond 503; "
                    + "write it as Apus labels, or remove the Traefik middleware"
            )
        }
    }

    /// Whether a route requires authentication or certain client addresses.
    private var hasAuthOrClientIPRestriction: Bool {
        routes.contains { route in
            ["basic_auth", "forward_auth", "jwt", "match.client"].contains { route.labelSettings.settings[$0] != nil }
        }
    }
}
