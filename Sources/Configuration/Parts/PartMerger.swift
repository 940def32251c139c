/// Makes one configuration of the file's and of what objects outside of the file add.
///
/// It remembers what it has read, so that a change costs what has changed, besides putting the routes in their order.
package struct PartMerger {
    /// A part, and what it has been read as.
    private struct Known {
        var part: ConfigurationPart
        var content: PartContent
    }

    private var known: [String: Known] = [:]
    /// What the parts were read for.
    private var listeners: PartContent.OpenListeners = [:]

    /// Nothing has been read yet.
    package init() {}

    /// Joins all parts with the file's configuration.
    ///
    /// What is wrong with one of them concerns no other one, and nothing of the file.
    ///
    /// - Parameters:
    ///   - parts: All that there are; those that are missing are forgotten.
    ///   - file: The configuration as the file has it.
    ///   - checkRegex: Gives what is wrong with a PCRE2 expression, nil when it is valid.
    ///   - checkFile: Gives what is wrong with the hash of a password.
    /// - Returns: The whole, and what is wrong with the parts.
    package mutating func join(
        _ parts: [ConfigurationPart],
        to file: Configuration,
        checkRegex: (String) -> String?,
        checkFile: (ConfiguredFile) -> [FileProblem] = { _ in [] }
    ) -> (configuration: Configuration, faults: [PartFault]) {
        let open = file.listeners.filter { file.docker?.listeners.contains($0.name) == true }
        let listeners = Dictionary(open.map { ($0.name, $0.access) }, uniquingKeysWith: { first, _ in first })
        if listeners != self.listeners { known = [:] }
        self.listeners = listeners
        guard !listeners.isEmpty else { return (file, []) }
        let parts = parts.sorted { ($0.created, $0.origin) < ($1.created, $1.origin) }
        var next: [String: Known] = [:]
        var (configuration, faults) = (file, [PartFault]())
        var names = Set(file.pools.map(\.name))
        var routes = Dictionary(uniqueKeysWithValues: open.map { ($0.name, AddedRoutes(to: $0)) })
        for part in parts {
            let content =
                known[part.origin].flatMap { $0.part == part ? $0.content : nil }
                ?? PartContent(part, for: listeners, checkRegex: checkRegex, checkFile: checkFile)
            next[part.origin] = Known(part: part, content: content)
            faults += content.faults
            func leaveOut(_ message: String) {
                faults.append(PartFault(origin: part.origin, path: "", message: message))
            }
            if let pool = content.pools.first(where: { names.contains($0.name) }) {
                leaveOut("another one has the pool \(pool.name) already; give one of them another name")
                continue
            }
            guard configuration.pools.count + content.pools.count <= Configuration.poolLimit else {
                leaveOut("is left out: a node has at most \(Configuration.poolLimit) pools")
                continue
            }
            let first = configuration.pools.count
            for pool in content.pools {
                names.insert(pool.name)
                configuration.pools.append(pool)
                configuration.pools[configuration.pools.count - 1].origin = part.origin
            }
            for (listener, route) in content.routes {
                let route = route.renumbered { $0 < PartContent.firstPool ? $0 : $0 - PartContent.firstPool + first }
                if let refusal = routes[listener]?.add(route, of: part.origin) { leaveOut(refusal) }
            }
        }
        known = next
        for index in configuration.listeners.indices {
            guard let added = routes[configuration.listeners[index].name] else { continue }
            configuration.listeners[index].routes = added.routes
            if let problem = configuration.listeners[index].certifyRoutes() {
                let origin = "listener \(configuration.listeners[index].name)"
                faults.append(PartFault(origin: origin, path: "tls", message: problem, isWarning: true))
            }
        }
        return (configuration, faults)
    }
}

extension Route {
    /// The same route with other indices of pools.
    fileprivate func renumbered(_ index: (Int) -> Int) -> Self {
        var route = self
        switch target {
        case .pool(let pool): route.target = .pool(index(pool))
        case .split(let shares, let key):
            route.target = .split(shares.map { Share(pool: index($0.pool), weight: $0.weight) }, key: key)
        // Its names are those of the file's pools.
        case .named, .redirect, .respond: break
        }
        if let mirror { route.mirror?.pool = index(mirror.pool) }
        if case .service(var service) = authentication {
            service.pool = index(service.pool)
            route.authentication = .service(service)
        }
        return route
    }
}
