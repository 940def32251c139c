// Reports where nginx's search for a location differs from the order of the imported routes.

extension NginxImporter {
    /// Reports locations that nginx and Apus rank differently against a regex location in this block.
    func reportPrecedenceDifferences(in block: [NginxDirective]) {
        let locations = NginxLocation.sortedByPrecedence(block)
        let regexes = locations.filter { $0.kind == .regex }
        for prefix in locations where prefix.isPrefix {
            let overlapping = regexes.filter {
                prefix.pathPattern[...].mayBePrefixOfPath(matchingRegex: $0.pathPattern)
            }
            guard let regex = overlapping.first else { continue }
            if prefix.kind == .prefix {
                reportNestedLocations(of: prefix, shadowedBy: overlapping)
            } else if NginxLocation(prefix.directive).kind == .prefix {
                // The prefix has the rank of a shorter `^~` location, which in nginx does not extend to it.
                reportBehaviorDifference(
                    prefix.directive,
                    "in Apus, this prefix bypasses regex locations such as '\(regex.pathPattern)' and their access rules; "
                        + "copy those locations into this one and import again",
                    losesProtection: overlapping.contains(where: \.directive.hasProtection)
                )
            }
        }
    }

    /// Reports nested exact and regex locations, which nginx tries before the regexes of enclosing blocks.
    private func reportNestedLocations(of parent: NginxLocation, shadowedBy regexes: [NginxLocation]) {
        for nested in NginxLocation.sortedByPrecedence(parent.directive.block ?? []) {
            if nested.isPrefix {
                reportNestedLocations(of: nested, shadowedBy: regexes)
            } else if let regex = regexes.first(where: { nested.kind == .regex || $0.matchesPath(nested.pathPattern) })
            {
                reportBehaviorDifference(
                    nested.directive,
                    "in Apus, paths that also match an outer regex such as '\(regex.pathPattern)' bypass this location and its "
                        + "access rules; move this location's routes above those of the outer regexes",
                    losesProtection: parent.directive.hasProtection
                )
            }
        }
    }
}
