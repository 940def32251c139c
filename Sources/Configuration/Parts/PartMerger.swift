/// Makes one configuration of the file's and of what objects outside of the file add.
///
/// It remembers what it has read and joined, so that a change of parts costs as much as has changed. A copy costs little.
package struct PartMerger {
    private var sources: [PartTable] = []
    /// By origin.
    private var known = ShardedTable<ReadPart>()
    /// What the parts were read for.
    private var listeners: [PartSource: PartContent.OpenListeners] = [:]
    private var joined: JoinedParts?
    private var recentRoutes = RecentValues<Route.Options>()
    private var recentPools = RecentValues<Pool.Options>()
    private let host: String?

    /// Nothing has been read yet.
    ///
    /// `host`: What the names of containers begin with, which members know them by: other hosts' engines give out the same addresses.
    package init(host: String? = nil) { self.host = host }

    /// Joins all parts with the file's configuration.
    ///
    /// What is wrong with one of them concerns no other one, and nothing of the file.
    ///
    /// - Parameters:
    ///   - sources: All parts that each source has; those that are missing are forgotten.
    ///   - file: The configuration as the file has it.
    ///   - checkRegex: Gives what is wrong with a PCRE2 expression, nil when it is valid.
    ///   - checkFile: Gives what is wrong with the hash of a password, or with a certificate.
    /// - Returns: The whole, and what is wrong with the parts.
    package mutating func join(
        _ sources: PartTable...,
        to file: Configuration,
        checkRegex: (String) -> String?,
        checkFile: (ConfiguredFile) -> [FileProblem] = { _ in [] }
    ) -> (configuration: Configuration, faults: [PartFault]) {
        var listeners: [PartSource: PartContent.OpenListeners] = [:]
        for source in PartSource.allCases {
            for listener in file.listeners(of: source) {
                listeners[source, default: [:]][listener.name] = listener.access
            }
        }
        if listeners != self.listeners || sources.count != self.sources.count {
            (known, joined, self.sources) = (ShardedTable(), nil, sources.map { _ in PartTable() })
        }
        var (gone, come) = ([ReadPart](), [ReadPart]())
        for (present, former) in zip(sources, self.sources) {
            for origin in present.names(differingFrom: former) {
                if let old = known[origin] { gone.append(old) }
                known[origin] = nil
                guard let part = present[origin], let own = listeners[part.source] else { continue }
                let open = part.listenerModels.isEmpty ? own : part.listenerModels.compactMapValues { own[$0] }
                come.append(read(part, as: PartContent(part, for: open, checkRegex: checkRegex, checkFile: checkFile)))
                known[origin] = come.last
            }
        }
        (self.sources, self.listeners) = (sources, listeners)
        let kept = joined.take().flatMap { $0.file == file ? $0.replacing(gone, by: come, among: known) : nil }
        let whole = kept ?? JoinedParts(known, to: file)
        joined = whole
        return (whole.configuration, whole.faults)
    }

    /// Lets routes and pools share their options with those of other parts, and names where the pools come from.
    private mutating func read(_ part: ConfigurationPart, as content: PartContent) -> ReadPart {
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
        return ReadPart(part, content)
    }
}

/// A part, and what it has been read as; an object, so that the tables before and after a change have it in common.
final class ReadPart: Equatable, Sendable {
    let part: ConfigurationPart
    let content: PartContent

    init(_ part: ConfigurationPart, _ content: PartContent) { (self.part, self.content) = (part, content) }

    static func == (one: ReadPart, other: ReadPart) -> Bool { one === other }

    /// One of its routes with the indices that its pools have in the whole configuration; `poolIndex`: Gives these by name.
    func renumbered(_ route: Route, by poolIndex: (String) -> Int) -> Route {
        func index(_ own: Int) -> Int {
            own < PartContent.firstPool ? own : poolIndex(content.pools[own - PartContent.firstPool].name)
        }
        var changed = route
        switch route.target {
        case .pool(let pool): changed.target = .pool(index(pool))
        case .split(let shares, let key):
            let renumbered = shares.map { Route.Share(pool: $0.pool.map(index), status: $0.status, weight: $0.weight) }
            changed.target = .split(renumbered, key: key)
        // Its names are those of the file's pools.
        case .named, .redirect, .respond: break
        }
        if let mirror = route.mirror { changed.mirror?.pool = index(mirror.pool) }
        if case .service(var service) = route.authentication, service.pool >= PartContent.firstPool {
            service.pool = index(service.pool)
            changed.authentication = .service(service)
        }
        return changed
    }
}
