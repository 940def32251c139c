/// The static configuration merged with the pools, routes and certificates of fragments.
///
/// Pool indices stay stable, except that the last pools move to fill gaps, so successive configurations share all
/// unchanged data.
struct MergedFragments {
    /// The maximum number of pools per node, static and dynamic.
    private static let poolLimit = 16_384

    let file: Configuration
    private(set) var configuration: Configuration
    private(set) var faults: [FragmentError] = []
    /// Keyed by listener index.
    private var routes: [Int: DynamicRoutes] = [:]
    /// Keyed by pool name.
    private var poolIndices = ShardedTable<Int>()
    /// The fragments with diagnostics and those with certificates, keyed by origin.
    private var faulty = ShardedTable<ParsedFragment>()
    private var certifying = ShardedTable<ParsedFragment>()
    /// The errors of fragments that were rejected entirely.
    private var refusals: [SortableFragmentError] = []
    /// Warnings about hosts that get no ACME certificate, keyed by listener index.
    private var tlsFaults: [Int: FragmentError] = [:]

    /// Merges all fragments from scratch.
    init(_ parts: ShardedTable<ParsedFragment>, to file: Configuration) {
        (self.file, configuration) = (file, file)
        let all = Self.byAge(parts)
        let open = Set(FragmentSource.allCases.flatMap(file.listeners(of:)).map(\.name))
        for (index, listener) in file.listeners.enumerated() where open.contains(listener.name) {
            routes[index] = DynamicRoutes(to: listener, isOpened: false)
            for fronts in all.compactMap({ $0.content.fronts[listener.name] }) {
                configuration.listeners[index].acceptProxy += fronts.acceptProxy
                configuration.listeners[index].trustedProxies += fronts.trustedProxies
            }
        }
        // The template listeners are now complete, including their trusted proxies.
        let models = configuration.listeners
        for opened in all.flatMap(\.part.openedListeners).sorted(by: { $0.port < $1.port }) {
            guard let model = models.first(where: { $0.name == opened.model }) else { continue }
            let listener = opened.made(like: model)
            routes[configuration.listeners.count] = DynamicRoutes(to: listener, isOpened: true)
            configuration.listeners.append(listener)
        }
        for (index, pool) in file.pools.enumerated() { poolIndices[pool.name] = index }
        replace([], by: all, among: parts)
    }

    /// Replaces some fragments incrementally, or returns nil if a full merge is needed.
    ///
    /// That happens if listeners change, or while a fragment is rejected, since any change may make room for it.
    /// `fragments` is the full table after the change.
    consuming func replacing(_ gone: [ParsedFragment], by come: [ParsedFragment], among parts: ShardedTable<ParsedFragment>) -> Self? {
        let changesListeners = (gone + come).contains { !$0.part.openedListeners.isEmpty || !$0.content.fronts.isEmpty }
        guard refusals.isEmpty, !changesListeners else { return nil }
        replace(Self.byAge(gone), by: Self.byAge(come), among: parts)
        return refusals.isEmpty ? self : nil
    }

    private static func byAge(_ parts: some Sequence<ParsedFragment>) -> [ParsedFragment] {
        parts.sorted { $0.part.age < $1.part.age }
    }

    /// Both lists are sorted oldest first.
    private mutating func replace(_ gone: [ParsedFragment], by come: [ParsedFragment], among parts: ShardedTable<ParsedFragment>) {
        var freed: [String: Int] = [:]
        for old in gone {
            for index in Array(routes.keys) { routes[index]?.remove(old) }
            for pool in old.content.pools { (freed[pool.name], poolIndices[pool.name]) = (poolIndices[pool.name], nil) }
            (faulty[old.part.origin], certifying[old.part.origin]) = (nil, nil)
        }
        for new in come {
            if !new.content.faults.isEmpty { faulty[new.part.origin] = new }
            if new.hasCertificates { certifying[new.part.origin] = new }
            if let reason = refusal(of: new, poolCount: configuration.pools.count - freed.count) {
                refusals.append(SortableFragmentError(FragmentError(origin: new.part.origin, path: "", message: reason), of: new.part))
                continue
            }
            for index in Array(routes.keys) { routes[index]?.add(new) }
            for pool in new.content.pools {
                put(pool, at: freed.removeValue(forKey: pool.name) ?? configuration.pools.count)
            }
        }
        closeGaps(at: Array(freed.values), among: parts)
        let (before, after) = (gone.filter(\.hasCertificates), come.filter(\.hasCertificates))
        if !before.elementsEqual(
            after,
            by: { $0.part.age == $1.part.age && $0.content.certificates == $1.content.certificates }
        ) {
            supplyCertificates()
        }
        let hasOtherFaults = updateRoutes()
        if hasOtherFaults || !refusals.isEmpty || Self.faults(of: gone) != Self.faults(of: come) { listFaults() }
    }

    /// The reason to reject a whole fragment; nil if it is accepted.
    private func refusal(of part: ParsedFragment, poolCount: Int) -> String? {
        if let pool = part.content.pools.first(where: { poolIndices[$0.name] != nil }) {
            return "the pool \(pool.name) is already defined elsewhere; rename one of them"
        }
        guard poolCount + part.content.pools.count <= Self.poolLimit else {
            return "is ignored: a node has at most \(Self.poolLimit) pools"
        }
        return routes.values.allSatisfy { $0.hasRoom(for: part) }
            ? nil : "is ignored: a listener has at most \(DynamicRoutes.limit) routes"
    }

    // MARK: Pools

    private mutating func put(_ pool: Pool, at index: Int) {
        configuration.pools.put(pool, at: index)
        poolIndices[pool.name] = index
    }

    /// Moves the last pools to indices that have become free.
    private mutating func closeGaps(at indices: [Int], among parts: ShardedTable<ParsedFragment>) {
        for gap in indices.sorted(by: >) {
            let last = configuration.pools.count - 1
            if gap < last {
                let pool = configuration.pools[last]
                put(pool, at: gap)
                if let owner = pool.origin.flatMap({ parts[$0] }) {
                    for index in Array(routes.keys) { routes[index]?.renumber(owner) }
                }
            }
            configuration.pools.shorten(to: last)
        }
    }

    // MARK: Listeners

    /// Updates the listeners' routes and returns whether the diagnostics may have changed.
    private mutating func updateRoutes() -> Bool {
        var hasOtherFaults = false
        let poolIndices = poolIndices
        for index in Array(routes.keys) {
            let differ = routes[index]?.update { name in
                guard let index = poolIndices[name] else { preconditionFailure("a route's pool was not added") }
                return index
            }
            configuration.listeners[index].added = routes[index]?.groups ?? []
            if differ?.refusals == true { hasOtherFaults = true }
            guard differ?.orderedHosts == true else { continue }
            let hosts = configuration.listeners[index].added.flatMap(\.orderedHosts).sorted()
            let origin = "listener \(configuration.listeners[index].name)"
            let fault = configuration.listeners[index].certifyRoutes(and: hosts.map { .exact($0.host) }).map {
                FragmentError(origin: origin, path: "tls", message: $0, isWarning: true)
            }
            if fault != tlsFaults[index] { (tlsFaults[index], hasOtherFaults) = (fault, true) }
        }
        return hasOtherFaults
    }

    /// Passes certificates to the listeners; one that several objects reference is stored once with all their hosts.
    private mutating func supplyCertificates() {
        var (certificates, indices) = ([SuppliedCertificate](), [String: Int]())
        for certificate in Self.byAge(certifying).flatMap(\.content.certificates) {
            if let index = indices[certificate.name] {
                certificates[index].hosts += certificate.hosts
            } else {
                indices[certificate.name] = certificates.count
                certificates.append(certificate)
            }
        }
        for index in file.listeners.indices
        where file.kubernetes?.listeners.contains(file.listeners[index].name) == true {
            configuration.listeners[index].tls?.supplied = certificates
        }
    }

    // MARK: Diagnostics

    private static func faults(of parts: some Sequence<ParsedFragment>) -> [SortableFragmentError] {
        parts.flatMap { read in read.content.faults.map { SortableFragmentError($0, of: read.part) } }
    }

    private mutating func listFaults() {
        // Several listeners may reject a route for the same reason.
        var seen: Set<FragmentError> = []
        let ofRoutes = configuration.listeners.flatMap { $0.added.flatMap(\.refusals) }.filter {
            seen.insert($0.fault).inserted
        }
        faults = (Self.faults(of: faulty) + refusals + ofRoutes).sorted { $0.age < $1.age }.map(\.fault)
        faults += tlsFaults.sorted { $0.key < $1.key }.map(\.value)
    }
}

extension ParsedFragment {
    fileprivate var hasCertificates: Bool { !content.certificates.isEmpty }
}
