/// Makes one configuration of the file's and of what objects outside of the file add.
///
/// It remembers what it has read, so that a change costs what has changed, besides putting the routes in their order.
package struct PartMerger {
    /// A part, and what it has been read as; an object, so that the tables before and after a change have it in common.
    private final class Known: Sendable {
        let part: ConfigurationPart
        let content: PartContent

        init(_ part: ConfigurationPart, _ content: PartContent) { (self.part, self.content) = (part, content) }
    }

    /// Pools of a node, the added ones included.
    private static let poolLimit = 16_384

    /// By origin.
    private var known: [String: Known] = [:]
    /// What the parts were read for.
    private var listeners: [PartSource: PartContent.OpenListeners] = [:]
    private var recentRoutes = RecentValues<Route.Options>()
    private var recentPools = RecentValues<Pool.Options>()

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
    ///   - checkFile: Gives what is wrong with the hash of a password, or with a certificate.
    /// - Returns: The whole, and what is wrong with the parts.
    package mutating func join(
        _ parts: [ConfigurationPart],
        to file: Configuration,
        checkRegex: (String) -> String?,
        checkFile: (ConfiguredFile) -> [FileProblem] = { _ in [] }
    ) -> (configuration: Configuration, faults: [PartFault]) {
        var listeners: [PartSource: PartContent.OpenListeners] = [:]
        var routes: [String: AddedRoutes] = [:]
        for source in PartSource.allCases {
            for listener in file.listeners(of: source) {
                listeners[source, default: [:]][listener.name] = listener.access
                routes[listener.name] = AddedRoutes(to: listener)
            }
        }
        let opened = parts.flatMap(\.openedListeners)
        for listener in opened { routes[listener.name] = AddedRoutes() }
        if listeners != self.listeners { known = [:] }
        self.listeners = listeners
        var next = [String: Known](minimumCapacity: parts.count)
        var whole = Whole(configuration: file, routes: routes, poolNames: Set(file.pools.map(\.name)))
        whole.configuration.pools.reserveCapacity(file.pools.count + parts.count)
        let ages = parts.map { ($0.created, $0.origin) }
        let order = parts.indices.sorted { ages[$0] < ages[$1] }
        for part in order.lazy.map({ parts[$0] }) {
            guard let own = listeners[part.source] else { continue }
            let open = part.listenerModels.isEmpty ? own : part.listenerModels.compactMapValues { own[$0] }
            let read =
                known[part.origin].flatMap { $0.part == part ? $0 : nil }
                ?? Known(part, shared(PartContent(part, for: open, checkRegex: checkRegex, checkFile: checkFile)))
            next[part.origin] = read
            whole.add(read.content, of: part)
        }
        known = next
        whole.finish()
        whole.open(opened)
        return (whole.configuration, whole.faults)
    }

    /// The same content, whose routes and pools share their options with those of other parts.
    private mutating func shared(_ content: PartContent) -> PartContent {
        var content = content
        for index in content.routes.indices { recentRoutes.share(&content.routes[index].route.options) }
        for index in content.pools.indices { recentPools.share(&content.pools[index].options) }
        return content
    }

    /// A configuration to which parts are being added, the oldest first.
    private struct Whole {
        var configuration: Configuration
        /// By listener.
        var routes: [String: AddedRoutes]
        var poolNames: Set<String>
        var faults: [PartFault] = []
        var certificates: [SuppliedCertificate] = []
        /// The index of each of them, by name.
        var certificateIndices: [String: Int] = [:]
        /// Hosts of parts that say which of their hosts get certificates ordered, and those that do.
        var hosts: (named: Set<Route.Host>, ordered: Set<Route.Host>) = ([], [])

        mutating func add(_ content: PartContent, of part: ConfigurationPart) {
            faults += content.faults
            for certificate in content.certificates { add(certificate) }
            var refusals: [String] = []
            if let pool = content.pools.first(where: { poolNames.contains($0.name) }) {
                refusals = ["another one has the pool \(pool.name) already; give one of them another name"]
            } else if configuration.pools.count + content.pools.count > PartMerger.poolLimit {
                refusals = ["is left out: a node has at most \(PartMerger.poolLimit) pools"]
            } else {
                refusals = addRoutes(content, of: part)
            }
            faults += refusals.map { PartFault(origin: part.origin, path: "", message: $0) }
            for index in configuration.listeners.indices {
                guard let fronts = content.fronts[configuration.listeners[index].name] else { continue }
                configuration.listeners[index].acceptProxy += fronts.acceptProxy
                configuration.listeners[index].trustedProxies += fronts.trustedProxies
            }
        }

        /// Adds pools and routes; gives why some are left out.
        private mutating func addRoutes(_ content: PartContent, of part: ConfigurationPart) -> [String] {
            let first = configuration.pools.count
            for var pool in content.pools {
                poolNames.insert(pool.name)
                pool.origin = part.origin
                configuration.pools.append(pool)
            }
            var refusals: [String] = []
            for (listener, route) in content.routes {
                let route = route.renumbered { $0 < PartContent.firstPool ? $0 : $0 - PartContent.firstPool + first }
                if let refusal = routes[listener]?.add(route, of: part), !refusals.contains(refusal) {
                    refusals.append(refusal)
                }
                if part.orderedHosts != nil { hosts.named.formUnion(route.match.hosts) }
            }
            hosts.ordered.formUnion((part.orderedHosts ?? []).map(Route.Host.exact))
            return refusals
        }

        /// Many objects may name one certificate, which is kept once with the hosts of all.
        private mutating func add(_ certificate: SuppliedCertificate) {
            if let index = certificateIndices[certificate.name] {
                certificates[index].hosts += certificate.hosts
            } else {
                certificateIndices[certificate.name] = certificates.count
                certificates.append(certificate)
            }
        }

        /// Gives the listeners their routes and certificates.
        mutating func finish() {
            let supplied = configuration.kubernetes?.listeners ?? []
            for index in configuration.listeners.indices {
                let name = configuration.listeners[index].name
                guard let added = routes.removeValue(forKey: name) else { continue }
                let own = configuration.listeners[index].routes.flatMap(\.match.hosts)
                let unordered = hosts.named.subtracting(hosts.ordered).subtracting(own)
                configuration.listeners[index].routes = added.routes
                if supplied.contains(name) { configuration.listeners[index].tls?.supplied = certificates }
                if let problem = configuration.listeners[index].certifyRoutes(except: unordered) {
                    faults.append(PartFault(origin: "listener \(name)", path: "tls", message: problem, isWarning: true))
                }
            }
        }

        /// Adds listeners; their models are complete by now, with the proxies in front of them.
        mutating func open(_ opened: [OpenedListener]) {
            let models = configuration.listeners
            for listener in opened.sorted(by: { $0.port < $1.port }) {
                guard let model = models.first(where: { $0.name == listener.model }),
                    let added = routes.removeValue(forKey: listener.name)
                else { continue }
                configuration.listeners.append(listener.made(like: model, routes: added.routes))
            }
        }
    }
}

extension Route {
    /// The same route with other indices of pools.
    fileprivate func renumbered(_ index: (Int) -> Int) -> Self {
        var route = self
        switch target {
        case .pool(let pool): route.target = .pool(index(pool))
        case .split(let shares, let key):
            let renumbered = shares.map { Share(pool: $0.pool.map(index), status: $0.status, weight: $0.weight) }
            route.target = .split(renumbered, key: key)
        // Its names are those of the file's pools.
        case .named, .redirect, .respond: break
        }
        if let mirror = self.mirror { route.mirror?.pool = index(mirror.pool) }
        if case .service(var service) = self.authentication {
            service.pool = index(service.pool)
            route.authentication = .service(service)
        }
        return route
    }
}
