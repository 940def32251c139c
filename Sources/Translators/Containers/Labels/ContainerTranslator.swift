import ApusConfiguration
import ConfigurationReader

/// Builds the routes and pools that the labels of one service's containers define.
///
/// Labels are validated like keys in a configuration file, and invalid ones are dropped individually. If a dropped
/// label might restrict access, its route responds 503.
struct ContainerTranslator {
    /// The maximum number of labels per container.
    static let maxLabelsPerContainer = 1_000

    let replicaGroup: ContainerReplicaGroup
    private let allContainers: [Container]
    let labelParser: ContainerLabelParser
    private(set) var labelConfiguration: ContainerLabelConfiguration
    private var reportedErrors: [DynamicConfigDiagnostic] = []
    private var hasOnlyWarnings = true
    private var poolSettingsByName: [String: LabelDefinedSettings] = [:]
    /// The validated routes, each for one listener.
    var routes: [LabelDefinedRoute] = []

    var displayName: String { replicaGroup.displayName }

    /// Parses and validates the labels.
    ///
    /// - Parameters:
    ///   - group: The containers to build the fragment for.
    ///   - containers: All containers of the engine.
    ///   - middlewares: The Traefik middlewares of all containers.
    ///   - labelReader: Provides the listener names and validators.
    init(
        of group: ContainerReplicaGroup,
        among containers: [Container],
        _ middlewares: TraefikLabels.OptionsByName,
        labelReader: ContainerLabelParser
    ) {
        (self.replicaGroup, self.allContainers, self.labelParser) = (group, containers, labelReader)
        let labels = group.newestContainer.labels
        if labels.count > Self.maxLabelsPerContainer {
            labelConfiguration = ContainerLabelConfiguration()
            labelConfiguration.reportIgnoredLabel(
                "",
                "has more than \(Self.maxLabelsPerContainer) labels, so all are ignored; remove some"
            )
        } else {
            let own = TraefikLabels(labels)
            // Middlewares defined by this container take precedence over those of other containers, since names such as
            // `auth` are common.
            let all = own.middlewares.merging(middlewares) { own, _ in own }
            var traefik = ContainerLabelConfiguration(
                traefik: own,
                middlewares: all,
                listeners: labelReader.listenerNames
            )
            for label in own.labelsOfMiddlewares(conflictingWith: middlewares) {
                traefik.warnOfTraefikDifference(
                    label,
                    "another container defines this middleware differently, and both are used; rename one"
                )
            }
            labelConfiguration =
                group.newestContainer.hasApusLabels ? ContainerLabelConfiguration(apus: labels) : traefik
            if group.newestContainer.hasApusLabels, !group.newestContainer.isLabelFalse("traefik.enable") {
                labelConfiguration.blockRoutesIfLessRestricted(than: traefik)
            }
        }
        if let label = group.newestContainer.invalidEnableLabel {
            labelConfiguration.reportIgnoredLabel(
                label,
                "must be true or false; until then the container's routes respond 503"
            )
            labelConfiguration.blockAllRoutes()
        }
        validatePoolsAndRoutes()
    }

    mutating func warnOfTraefikDifference(_ label: String, _ message: String) {
        labelConfiguration.warnOfTraefikDifference(label, message)
    }

    /// Makes a validated route respond 503, and reports an error for the label.
    mutating func blockRoute(at index: Int, label: String, _ message: String) {
        routes[index] = routes[index].routeReturning503
        routes[index].failsClosed = true
        hasOnlyWarnings = false
        reportIgnoredLabel(label, of: replicaGroup.newestContainer, message)
    }

    /// An error for each ignored label, and a warning for each difference from Traefik.
    var diagnostics: [DynamicConfigDiagnostic] {
        let errors = reportedErrors.map { diagnostic in
            var diagnostic = diagnostic
            diagnostic.isWarning = hasOnlyWarnings
            return diagnostic
        }
        return errors
            + labelConfiguration.traefikDifferenceWarnings.map {
                DynamicConfigDiagnostic(
                    origin: replicaGroup.newestContainer.displayName,
                    keyPath: $0.label,
                    message: "differs from Traefik: \($0.message)",
                    isWarning: true
                )
            }
    }

    mutating func reportIgnoredLabel(_ label: String, of container: Container, _ message: String) {
        let diagnostic = DynamicConfigDiagnostic(origin: container.displayName, keyPath: label, message: message)
        if !reportedErrors.contains(diagnostic) { reportedErrors.append(diagnostic) }
    }

    private mutating func validatePoolsAndRoutes() {
        assignPoolNames()
        poolSettingsByName = buildPoolSettingsByName()
        labelConfiguration.routes = labelConfiguration.routes.map { validatedRoute($0, poolSettingsByName) }
        // If a route with access control has an invalid match, make all of the container's routes respond 503.
        // Otherwise its requests would fall through to an unprotected route.
        if labelConfiguration.routes.contains(where: { $0.hasInvalidMatch && ($0.restrictsAccess || $0.deniesRequests) }
        ) {
            labelConfiguration.blockAllRoutes()
        }
        hasOnlyWarnings =
            hasOnlyWarnings && !labelConfiguration.routes.isEmpty
            && labelConfiguration.routes.allSatisfy { !$0.hasInvalidMatch && !$0.failsClosed }
        for diagnostic in labelConfiguration.diagnostics {
            reportIgnoredLabel(diagnostic.label, of: replicaGroup.newestContainer, diagnostic.message)
        }
        for route in labelConfiguration.routes where !route.hasInvalidMatch { addToListeners(route) }
    }

    private mutating func addToListeners(_ route: LabelDefinedRoute) {
        var route = route
        route.lacksBackends = Self.poolReferenceKeyPaths.contains { path in
            route.labelSettings.settings[path]?.text.map { poolSettingsByName[$0] == nil } ?? false
        }
        if route.failsClosed || route.lacksBackends {
            // A route that responds 503 because of a label error or missing backends needs a `match`, or it would catch
            // the requests for all other containers too.
            if route.labelSettings.settings["match"] == nil {
                guard route.traefikRouterPrecedence?.restrictsAccess == true else { return }
                route.existsOnlyToBlockFallthrough = true
            }
            route = route.routeReturning503
        }
        for listener in route.listeners.isEmpty ? Array(labelParser.listenerNames.prefix(1)) : route.listeners {
            guard labelParser.listenerNames.contains(listener) else {
                hasOnlyWarnings = false
                let names = labelParser.listenerNames.joined(separator: ", ")
                reportIgnoredLabel(
                    "apus.listener",
                    of: replicaGroup.newestContainer,
                    "must be a listener that accepts container routes (\(names)), got \(DiagnosticFormatter.quoted(listener))"
                )
                continue
            }
            route.listeners = [listener]
            routes.append(route)
        }
    }

    /// The configuration fragment built from the container labels, or nil if they yield nothing that can be served.
    var configurationFragment: ConfigurationFragment? {
        let routes = routes.filter { !$0.existsOnlyToBlockFallthrough }
        let used = Set(
            routes.flatMap { route in Self.poolReferenceKeyPaths.compactMap { route.labelSettings.settings[$0]?.text } }
        )
        var lists: [(listener: String, routes: [LabelDefinedRoute])] = []
        for route in routes {
            let index = lists.firstIndex { $0.listener == route.listeners[0] } ?? lists.count
            if index == lists.count { lists.append((route.listeners[0], [])) }
            lists[index].routes.append(route)
        }
        guard !lists.isEmpty else { return nil }
        var whole = LabelDefinedSettings()
        for name in used.sorted() {
            whole.set(["pools", name], .mapping(poolSettingsByName[name]?.settings ?? Settings()))
        }
        for list in lists {
            whole.set(
                ["listeners", list.listener, "routes"],
                .list(list.routes.map { .mapping($0.labelSettings.settings) })
            )
        }
        var fragment = ConfigurationFragment(
            origin: replicaGroup.displayName,
            createdAtUnixSeconds: replicaGroup.containers[0].creationTime,
            tree: whole.tree
        )
        fragment.regexesFromNegatedConditions = Set(routes.flatMap(\.negatedHeaderAndQueryRegexes))
        fragment.routeOrderingOptions = lists.flatMap(\.routes).map(\.orderingOptions)
        fragment.changesBeforeForwardAuthByRoute = lists.flatMap(\.routes).map(\.requestChangesBeforeForwardAuth)
        for route in routes {
            guard let prefix = route.traefikPathPrefix,
                let regex = route.labelSettings.settings["match.path_regex"]?.text
            else {
                continue
            }
            fragment.originalPathsByRegex[regex] = prefix
        }
        return fragment
    }

    // MARK: Pools

    /// Keys of a route that name a pool.
    private static let poolReferenceKeyPaths = [["pool"], ["forward_auth", "pool"], ["mirror", "pool"]]

    /// Replaces the pool names written in route labels with the names of the generated pools.
    ///
    /// A name that the container's labels do not define as a pool refers to another container.
    private mutating func assignPoolNames() {
        for index in labelConfiguration.routes.indices {
            let settings = labelConfiguration.routes[index].labelSettings.settings
            if ["pool", "pools", "redirect", "respond"].allSatisfy({ settings[$0] == nil }) {
                labelConfiguration.routes[index].labelSettings.set(["pool"], "")
            }
            for path in Self.poolReferenceKeyPaths {
                guard let name = labelConfiguration.routes[index].labelSettings.settings[path]?.text else { continue }
                let isKnown = labelConfiguration.pools.contains { $0.name == name }
                let pool = labelConfiguration.findOrAddPool(named: name)
                if !isKnown { labelConfiguration.pools[pool].backendServiceName = name }
                labelConfiguration.routes[index].labelSettings.replaceValue(
                    at: path,
                    with: .text(qualifiedPoolName(for: name))
                )
            }
        }
    }

    func qualifiedPoolName(for nameInLabel: String) -> String {
        nameInLabel.isEmpty
            ? replicaGroup.defaultPoolName
            : "\(replicaGroup.defaultPoolName)-\(NameSyntax.sanitizedName(nameInLabel, maxLength: 30))"
    }

    /// Builds the settings of each label-defined pool that has backends, by pool name.
    private mutating func buildPoolSettingsByName() -> [String: LabelDefinedSettings] {
        var pools: [String: LabelDefinedSettings] = [:]
        let wanted = Set(
            labelConfiguration.routes.flatMap { route in
                Self.poolReferenceKeyPaths.compactMap { route.labelSettings.settings[$0]?.text }
            }
        )
        for pool in labelConfiguration.pools {
            guard wanted.contains(qualifiedPoolName(for: pool.name)) else {
                if let label = pool.labelSettings.firstSourceLabelName {
                    reportIgnoredLabel(
                        label,
                        of: replicaGroup.newestContainer,
                        "configures an unused pool; use the pool in a route, or remove this label"
                    )
                }
                continue
            }
            guard let owners = pool.backendServiceName.map({ self.containerGroup(named: $0) }) ?? replicaGroup else {
                let owner = DiagnosticFormatter.quoted(pool.backendServiceName ?? "")
                reportIgnoredLabel(
                    pool.portLabelName,
                    of: replicaGroup.newestContainer,
                    "no container or Compose service is named \(owner); correct the name"
                )
                hasOnlyWarnings = false
                continue
            }
            var reports: [(container: Container, label: String, message: String)] = []
            // If the pool's backend is another container, use the port from that container's labels.
            let declaredPort = pool.backendServiceName.flatMap { _ in
                owners.newestContainer.labels["apus.pool.port"].flatMap(QuantitySyntax.parseInteger)
            }
            var backends = owners.backends(port: pool.containerPort ?? declaredPort, portLabelName: portLabel(of: pool))
            {
                reports.append(($0, $1, $2))
            }
            for report in reports { reportIgnoredLabel(report.label, of: report.container, report.message) }
            // Several containers may share one address.
            var addresses: Set<String> = []
            backends = backends.filter { addresses.insert($0.settings["address"]?.text ?? "").inserted }
            backends = backends.compactMap { validatedBackend($0) }
            guard !backends.isEmpty else {
                if owners.containers.contains(where: \.isReady) { hasOnlyWarnings = false }
                continue
            }
            let name = qualifiedPoolName(for: pool.name)
            guard let keys = validatedPool(pool.labelSettings, backends: backends, named: name) else { continue }
            pools[name] = keys
        }
        return pools
    }

    private mutating func validatedBackend(_ backend: LabelDefinedSettings) -> LabelDefinedSettings? {
        var backend = backend
        let missing = dropInvalidLabels(from: &backend, in: .backend)
        return isSectionUsable(afterDropping: missing, sectionKeys: ConfigFragmentSection.backendKeys) ? backend : nil
    }

    private mutating func validatedPool(
        _ keys: LabelDefinedSettings,
        backends: [LabelDefinedSettings],
        named name: String
    )
        -> LabelDefinedSettings?
    {
        var keys = keys
        keys.set(["backends"], .list(backends.map { .mapping($0.settings) }))
        let missing = dropInvalidLabels(from: &keys, in: .pool(name: name))
        return isSectionUsable(afterDropping: missing, sectionKeys: ConfigFragmentSection.poolKeys) ? keys : nil
    }

    /// Handles the configuration keys that were dropped as invalid, and returns false if the remaining settings are
    /// unusable.
    private mutating func isSectionUsable(afterDropping droppedKeyPaths: [[String]], sectionKeys: [String]) -> Bool {
        // An unknown key in a pool or backend label might be a misplaced access restriction, so make all of the
        // container's routes respond 503.
        if droppedKeyPaths.contains(where: { $0.first.map { !sectionKeys.contains($0) } ?? false }) {
            labelConfiguration.blockAllRoutes()
        }
        guard droppedKeyPaths.contains([]) else { return true }
        hasOnlyWarnings = false
        return false
    }

    /// The label that sets a pool's port.
    private func portLabel(of pool: LabelDefinedPool) -> String {
        if !pool.portLabelName.isEmpty { return pool.portLabelName }
        if pool.backendServiceName != nil { return "apus.pool.port" }
        let name = pool.name.isEmpty ? replicaGroup.defaultPoolName : pool.name
        if !replicaGroup.newestContainer.hasApusLabels {
            return "traefik.http.services.\(name).loadbalancer.server.port"
        }
        return pool.name.isEmpty ? "apus.pool.port" : "apus.pools.\(pool.name).port"
    }

    /// Finds containers by Compose service name, preferring the same project, or else by container name.
    private func containerGroup(named name: String) -> ContainerReplicaGroup? {
        let services = allContainers.filter { $0.composeService?.name == name && !$0.isComposeOneOff }
        let project = replicaGroup.newestContainer.composeService?.project
        let near = services.filter { $0.composeService?.project == project }
        let all = [near, services, allContainers.filter { $0.name == name }].first { !$0.isEmpty } ?? []
        // If several Compose projects have a service with this name, the name is ambiguous.
        guard !all.isEmpty, Set(all.map { $0.composeService?.project }).count == 1 else { return nil }
        return ContainerReplicaGroup(containers: all)
    }
}
