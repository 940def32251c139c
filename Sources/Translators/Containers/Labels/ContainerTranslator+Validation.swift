import ApusConfiguration
import ConfigurationReader

extension ContainerTranslator {
    /// The maximum number of validation passes.
    ///
    /// Dropping invalid labels can expose further errors, which need another pass.
    private static let maxValidationPasses = 8

    mutating func validatedRoute(_ route: LabelDefinedRoute, _ pools: [String: LabelDefinedSettings])
        -> LabelDefinedRoute
    {
        var route = route
        // An unavailable mirror pool must not disable the route.
        if let copies = route.labelSettings.settings["mirror.pool"]?.text, pools[copies] == nil {
            route.labelSettings.replaceValue(at: ["mirror"], with: nil)
        }
        let section = ConfigFragmentSection.route(
            pools: labelConfiguration.pools.map { qualifiedPoolName(for: $0.name) }
        )
        route.handleDroppedInvalidKeys(dropInvalidLabels(from: &route.labelSettings, in: section))
        if route.failsClosed {
            var rejection = route.routeReturning503.labelSettings
            if !dropInvalidLabels(from: &rejection, in: section).isEmpty { route.hasInvalidMatch = true }
        }
        if route.failsClosed, route.traefikRouterPrecedence?.restrictsAccess != true,
            route.labelSettings.settings["match"] == nil
        {
            route.hasInvalidMatch = true
        }
        return route
    }

    /// Removes and reports the labels that fail validation.
    ///
    /// - Returns: The paths of the removed keys; an empty path for an error that no single label caused.
    mutating func dropInvalidLabels(
        from labelSettings: inout LabelDefinedSettings,
        in section: ConfigFragmentSection
    )
        -> [[String]]
    {
        var missing: [[String]] = []
        for _ in 0..<Self.maxValidationPasses {
            let result = section.validate(
                labelSettings.tree,
                origin: replicaGroup.displayName,
                checkRegex: labelParser.findRegexError,
                checkFile: labelParser.checkReferencedFile
            )
            guard let errors = result?.errors else { return missing }
            var labels: Set<String> = []
            for error in errors {
                let label = labelSettings.sourceLabelName(at: error.location)
                labels.insert(label ?? "")
                // Do not report a missing setting if it is missing only because its invalid label was already dropped.
                guard label != nil || missing.isEmpty else { continue }
                let locationPrefix = label == nil && !error.keyPath.isEmpty ? "\(error.keyPath): " : ""
                reportIgnoredLabel(label ?? "", of: replicaGroup.newestContainer, locationPrefix + error.message)
            }
            guard !labels.contains("") else { break }
            for label in labels.sorted() { missing += labelSettings.removeKeys(setByLabel: label) }
        }
        return missing + [[]]
    }
}
