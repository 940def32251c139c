/// The location that nginx selects for a path.
struct NginxLocationMatch {
    enum Kind {
        /// Only prefixes match, if anything, so a regex location in an enclosing block takes precedence.
        case prefix
        case exactOrRegex
        /// nginx redirects the request to the location's path, which has a trailing slash.
        case redirect
    }

    /// The selected location, preceded by those that enclose it; empty if no location matches.
    private(set) var locations: [NginxLocation] = []
    private(set) var kind: Kind = .prefix

    /// Searches the locations of a block and their nested locations.
    init(path: String, in block: NginxBlockIndex) {
        let equal: [NginxLocation] = block.locations(definedAs: path)
        if let exact = equal.first(where: { $0.kind == .exact }) {
            (locations, kind) = ([exact], .exactOrRegex)
            return
        }
        let targets: [NginxLocation] = block.locations(definedAs: path + "/")
        if equal.isEmpty, targets.contains(where: \.redirectsToTrailingSlash) {
            (locations, kind) = ([targets.first { $0.kind == .exact } ?? targets[0]], .redirect)
            return
        }
        if let (prefix, index) = block.longestPrefixLocation(for: path) {
            let nested: Self = Self(path: path, in: index)
            (locations, kind) = ([prefix] + nested.locations, nested.kind)
            if kind != .prefix || prefix.kind == .priorityPrefix { return }
        }
        if let (regex, index) = block.regexLocations.first(where: { $0.location.matchesPath(path) }) {
            (locations, kind) = ([regex] + Self(path: path, in: index).locations, .exactOrRegex)
        }
    }
}
