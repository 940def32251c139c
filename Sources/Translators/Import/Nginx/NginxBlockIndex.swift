/// Lookup tables for one nginx block, which may have thousands of locations.
final class NginxBlockIndex {
    /// A location and the lookup tables for the directives inside it.
    typealias Entry = (location: NginxLocation, index: NginxBlockIndex)

    let directivesByName: [String: [NginxDirective]]
    private let block: [NginxDirective]
    /// The distinct directive names, in order of first occurrence.
    let names: [String]
    /// The names of the directives that correspond to one Apus setting.
    private(set) lazy var mappedNames: [String] = names.filter { NginxDirectiveTable.mappedNames.contains($0) }
    /// The same, with each `fastcgi_` directive under the name of its `proxy_` twin.
    private(set) lazy var mappedNamesForFastCGI: [String] = names.map { NginxDirectiveTable.proxyTwin(of: $0) ?? $0 }
        .filter { NginxDirectiveTable.mappedNames.contains($0) }
    private(set) lazy var restrictionNames: [String] = names.filter {
        directivesByName[$0]?.last?.isUnsupportedRestriction == true
    }
    /// The block's `allow` and `deny` directives, in order.
    let addressRules: [NginxDirective]
    /// The block's last `root` or `alias` directive.
    let rootDirective: NginxDirective?

    private lazy var entries: [Entry] = directivesByName["location", default: []].map {
        (NginxLocation($0), NginxBlockIndex($0.block ?? []))
    }
    private(set) lazy var regexLocations: [Entry] = entries.filter { $0.location.kind == .regex }
    private lazy var locationsByPath: [String: [Entry]] = Dictionary(
        grouping: entries.filter { $0.location.kind != .regex },
        by: { $0.location.pathPattern }
    )

    /// The sizes of the prefixes of locations, longest first.
    private lazy var prefixLengths: [Int] = Set(
        entries.filter { $0.location.isPrefix }.map { $0.location.pathPattern.utf8.count }
    ).sorted(by: >)
    /// Sample directories for the block's locations, keyed by the location that handles them; nil stands for none.
    private(set) lazy var sampleDirectoriesByLocation: [NginxDirective?: [String]] = Dictionary(
        grouping: Set((["/"] + samplePaths).flatMap(\.nearbyDirectories)).sorted(),
        by: { self.locations(selectedFor: $0).last?.directive }
    )
    /// Paths that the block's locations match, at any depth.
    private(set) lazy var samplePaths: [String] = samplePaths(below: "")
    /// The directives at any depth, by name.
    private(set) lazy var descendantsByName: [String: [NginxDirective]] = Dictionary(
        grouping: block.withDescendants,
        by: { $0.name }
    )
    /// The zones of limits, by the names of the directive and of the zone.
    private(set) lazy var zones: [[String]: NginxDirective] = Dictionary(
        ["limit_req_zone", "limit_conn_zone"].flatMap { directivesByName[$0] ?? [] }.map {
            ([$0.name, $0.zoneName], $0)
        }
    ) { $1 }
    /// The `internal` locations that only X-Accel-Redirect can reach, since no directive leads to them.
    private(set) lazy var downloadLocations: [NginxLocation] = {
        guard descendantsByName["internal"] != nil else { return [] }
        let targets: [String] = ["error_page", "auth_request", "mirror", "auth_jwt_key_request", "try_files"]
            .flatMap { descendantsByName[$0] ?? [] }.compactMap(\.arguments.last)
        // A front controller is internal so that only `try_files` reaches it.
        return allLocations.filter { location in
            location.isInternal && location.fastCGIPass == nil
                && !targets.contains { $0.hasPrefix(location.pathPattern) }
        }
    }()
    private var indexFilesMatchedByRegex: [String: [String]] = [:]
    private var selectedLocationsByPath: [String: [NginxLocation]] = [:]
    private var requestsByFallback: [[String]: [NginxDirective?: [String]]] = [:]

    init(_ block: [NginxDirective]) {
        var (byName, names, addressRules): ([String: [NginxDirective]], [String], [NginxDirective]) = ([:], [], [])
        var root: NginxDirective?
        for directive in block {
            byName[directive.name, default: []].append(directive)
            if byName.count > names.count { names.append(directive.name) }
            if directive.name == "allow" || directive.name == "deny" { addressRules.append(directive) }
            if directive.name == "root" || directive.name == "alias" { root = directive }
        }
        (self.block, self.directivesByName, self.names) = (block, byName, names)
        (self.addressRules, self.rootDirective) = (addressRules, root)
    }

    /// The block's locations at any depth.
    var allLocations: [NginxLocation] { entries.flatMap { [$0.location] + $0.index.allLocations } }

    /// Returns the exact and prefix locations that are defined with this path.
    func locations(definedAs path: String) -> [NginxLocation] { locationsByPath[path, default: []].map(\.location) }

    func longestPrefixLocation(for path: String) -> Entry? {
        for length in prefixLengths where length <= path.utf8.count {
            let start: String = String(decoding: path.utf8.prefix(length), as: UTF8.self)
            if let entry = locationsByPath[start]?.first(where: { $0.location.isPrefix }) { return entry }
        }
        return nil
    }

    /// The location that nginx selects for a path, preceded by those that enclose it.
    func locations(selectedFor path: String) -> [NginxLocation] {
        if let known = selectedLocationsByPath[path] { return known }
        let locations: [NginxLocation] = NginxLocationMatch(path: path, in: self).locations
        selectedLocationsByPath[path] = locations
        return locations
    }

    /// Sample request paths that reach the block's locations once a fallback adds a prefix and a suffix to them.
    ///
    /// The paths are keyed by the location that handles the request itself.
    func sampleRequests(forFallbackPrefix prefix: String, suffix: String) -> [NginxDirective?: [String]] {
        if let known = requestsByFallback[[prefix, suffix]] { return known }
        let paths: [String] = (samplePaths + sampleDirectoriesByLocation.values.joined()).flatMap {
            sample -> [String] in
            let path: String = String(sample.trimmingPrefix(prefix))
            return [path + "x"] + [suffix, "/"].map { String(path.dropLast(path.hasSuffix($0) ? $0.count : 0)) }
        }
        let requests: [NginxDirective?: [String]] = Dictionary(grouping: Set(paths).filter { $0.hasPrefix("/") }) {
            locations(selectedFor: $0).last?.directive
        }
        requestsByFallback[[prefix, suffix]] = requests
        return requests
    }

    /// Sample paths of an index file whose location is a regex that does not match the file's directory.
    func sampleIndexFilesMatchedByRegex(named name: String) -> [String] {
        if let known = indexFilesMatchedByRegex[name] { return known }
        var seen: Set<NginxDirective> = []
        let paths: [String] = sampleDirectoriesByLocation.values.joined().sorted().filter { directory in
            guard let location = self.locations(selectedFor: directory + name).last else {
                return false
            }
            return location.kind == .regex && !location.matchesPath(directory)
                && seen.insert(location.directive).inserted
        }.map { $0 + name }
        indexFilesMatchedByRegex[name] = paths
        return paths
    }

    private func samplePaths(below parent: String) -> [String] {
        entries.flatMap { location, index -> [String] in
            let paths: [String] = location.samplePaths
            // An unanchored regex matches below the location that encloses it.
            let nested: [String] = location.kind == .regex && !parent.isEmpty ? paths.map { parent + $0 } : []
            return paths + nested
                + index.samplePaths(below: paths.first.map { $0.hasSuffix("/") ? String($0.dropLast()) : $0 } ?? parent)
        }
    }
}
