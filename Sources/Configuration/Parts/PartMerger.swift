/// Merges fragments from dynamic sources into the static configuration.
///
/// It caches earlier results, so the cost of an update is proportional to the change. Copies are cheap.
package struct FragmentMerger {
    private var sources: [FragmentTable] = []
    /// Keyed by origin.
    private var known = ShardedTable<ParsedFragment>()
    /// The listener settings that the cached fragments were parsed with.
    private var listeners: [FragmentSource: FragmentContent.OpenListeners] = [:]
    private var joined: MergedFragments?
    private var recentRoutes = RecentValues<Route.Options>()
    private var recentPools = RecentValues<Pool.Options>()
    private let host: String?

    /// `host` prefixes containers' backend names across the cluster, since other hosts' engines assign the same
    /// addresses.
    package init(host: String? = nil) { self.host = host }

    /// Merges all fragments into the static configuration.
    ///
    /// An error in one fragment affects nothing else.
    ///
    /// - Parameters:
    ///   - sources: All current fragments of each source; any others are removed.
    ///   - file: The static configuration.
    ///   - checkRegex: Returns the error in a PCRE2 regex, or nil if it is valid.
    ///   - checkFile: Returns the problems with a password hash or certificate.
    /// - Returns: The merged configuration and the fragments' errors and warnings.
    package mutating func join(
        _ sources: FragmentTable...,
        to file: Configuration,
        checkRegex: (String) -> String?,
        checkFile: (ConfiguredFile) -> [FileProblem] = { _ in [] }
    ) -> (configuration: Configuration, faults: [FragmentError]) {
        var listeners: [FragmentSource: FragmentContent.OpenListeners] = [:]
        for source in FragmentSource.allCases {
            for listener in file.listeners(of: source) {
                listeners[source, default: [:]][listener.name] = listener.access
            }
        }
        if listeners != self.listeners || sources.count != self.sources.count {
            (known, joined, self.sources) = (ShardedTable(), nil, sources.map { _ in FragmentTable() })
        }
        var (gone, come) = ([ParsedFragment](), [ParsedFragment]())
        for (present, former) in zip(sources, self.sources) {
            for origin in present.names(differingFrom: former) {
                if let old = known[origin] { gone.append(old) }
                known[origin] = nil
                guard let part = present[origin], let own = listeners[part.source] else { continue }
                let open = part.listenerModels.isEmpty ? own : part.listenerModels.compactMapValues { own[$0] }
                come.append(read(part, as: FragmentContent(part, for: open, checkRegex: checkRegex, checkFile: checkFile)))
                known[origin] = come.last
            }
        }
        (self.sources, self.listeners) = (sources, listeners)
        let kept = joined.take().flatMap { $0.file == file ? $0.replacing(gone, by: come, among: known) : nil }
        let whole = kept ?? MergedFragments(known, to: file)
        joined = whole
        return (whole.configuration, whole.faults)
    }

    /// Interns the options of routes and pools, and records each pool's origin.
    private mutating func read(_ part: ConfigurationFragment, as content: FragmentContent) -> ParsedFragment {
        var content = content
        for index in content.routes.indices { recentRoutes.share(&content.routes[index].route.options) }
        for index in content.pools.indices {
            recentPools.share(&content.pools[index].options)
            content.pools[index].origin = part.origin
            guard let host, part.source == .docker else { continue }
            for place in content.pools[index].backends.indices {
                content.pools[index].backends[place].name = "\(host)/\(content.pools[index].backends[place].name)"
            }
        }
        return ParsedFragment(part, content)
    }
}

/// A fragment with its parsed content; a class, so that successive tables share it.
final class ParsedFragment: Equatable, Sendable {
    let part: ConfigurationFragment
    let content: FragmentContent

    init(_ part: ConfigurationFragment, _ content: FragmentContent) { (self.part, self.content) = (part, content) }

    static func == (one: ParsedFragment, other: ParsedFragment) -> Bool { one === other }

    /// Returns a route with the pool indices of the merged configuration, which `poolIndex` looks up by name.
    func renumbered(_ route: Route, by poolIndex: (String) -> Int) -> Route {
        func index(_ own: Int) -> Int {
            own < FragmentContent.firstPool ? own : poolIndex(content.pools[own - FragmentContent.firstPool].name)
        }
        var changed = route
        switch route.target {
        case .pool(let pool): changed.target = .pool(index(pool))
        case .split(let shares, let key):
            let renumbered = shares.map { Route.WeightedTarget(pool: $0.pool.map(index), status: $0.status, weight: $0.weight) }
            changed.target = .split(renumbered, key: key)
        // A map target refers only to static pools.
        case .named, .redirect, .respond: break
        }
        if let mirror = route.mirror { changed.mirror?.pool = index(mirror.pool) }
        if case .service(var service) = route.authentication, service.pool >= FragmentContent.firstPool {
            service.pool = index(service.pool)
            changed.authentication = .service(service)
        }
        return changed
    }
}
