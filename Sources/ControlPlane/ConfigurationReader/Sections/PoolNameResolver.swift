import ApusConfiguration

/// Resolves the pool names in routes to indices.
struct PoolNameResolver {
    /// The maximum number of pools listed in an "unknown pool" error.
    private static let maxPoolsInErrorMessage = 10

    /// All configured pools, including those with configuration errors.
    let pools: [Pool]
    private let indicesByName: [String: Int]
    private let names: [String]
    /// Whether to report unknown pool names; false if the `pools` section failed to parse, to avoid follow-on errors.
    private let reportsUnknownNames: Bool

    init(_ field: ConfigurationValue?, pools: [Pool]) {
        self.pools = pools
        names = pools.map(\.name)
        indicesByName = Dictionary(names.enumerated().map { ($1, $0) }, uniquingKeysWith: { first, _ in first })
        reportsUnknownNames = !pools.isEmpty
    }

    /// Creates a resolver for the pools of a container or Kubernetes object, whose indices start at `first`.
    init(forFragment names: [String], first: Int) {
        pools = []
        self.names = names
        indicesByName = Dictionary(zip(names, first...), uniquingKeysWith: { first, _ in first })
        reportsUnknownNames = true
    }

    private var poolNamesForErrorMessage: String {
        if names.isEmpty { return "none" }
        let list = names.prefix(Self.maxPoolsInErrorMessage).map(DiagnosticFormatter.sanitized).joined(separator: ", ")
        return names.count > Self.maxPoolsInErrorMessage ? "\(list), ..." : list
    }

    /// Returns a route target that looks up its pool per request if the `pool` value has variables; nil for a literal name.
    func mapLookupTarget(from field: ConfigurationValue) -> Route.Target? {
        guard let text = field.value.scalar, text.contains("${") else { return nil }
        let template = Template(text)
        field.checkVariables(in: template)
        for case .value(let value, _) in template.parts {
            if case .map = value { continue }
            field.reportError(
                "a request variable would let clients choose any pool; use ${map:NAME} with an entry of 'maps'"
            )
            break
        }
        return .named(text, pools: names.indices.map { hasQuorum($0) ? nil : names[$0] })
    }

    private func hasQuorum(_ index: Int) -> Bool {
        pools.indices.contains(index) && pools[index].singleActive?.quorum != nil
    }

    /// The index of the named pool for HTTP or UDP traffic, which cannot be held to a quorum.
    func poolIndex(_ field: ConfigurationValue) -> Int? {
        guard let index = index(field) else { return nil }
        if hasQuorum(index) {
            field.reportError(
                "\(field.value.displayText) has 'single_active.quorum', which only TCP listeners support; use 'protocol: tcp' or remove 'quorum'"
            )
        }
        return index
    }

    /// The index of the named pool for TCP traffic.
    func tcpPoolIndex(_ field: ConfigurationValue) -> Int? {
        guard let index = index(field) else { return nil }
        requireAddressKey(ofPool: index, at: field)
        return index
    }

    /// Parses `pools_down`.
    func downPoolNames(_ list: ConfigurationValue) -> [String] {
        list.list(of: "pools", limit: 16).compactMap { field in
            guard let index = index(field), pools.indices.contains(index) else { return nil }
            if pools[index].singleActive != nil {
                field.reportError(
                    "\(field.value.displayText) has 'single_active', so a node that is cut off from it would create a second writer; "
                        + "add the fallback to that pool instead"
                )
            } else if pools[index].healthCheck == nil {
                field.reportError(
                    "\(field.value.displayText) has no 'health_check' to find out when it is down or back up; add one"
                )
            } else if pools[index].isRequiredForReadiness {
                field.reportWarning(
                    "\(field.value.displayText) is 'critical', so the node is unready whenever this route matches; remove 'critical'"
                )
            }
            return pools[index].name
        }
    }

    /// Reports an error if a pool remembers only keys that TCP and UDP clients do not have.
    func requireAddressKey(ofPool index: Int, at field: ConfigurationValue) {
        guard pools.indices.contains(index), let keys = pools[index].stickySessions?.table?.keys, !keys.isEmpty,
            !keys.contains(.clientIP)
        else { return }
        field.reportError(
            "\(field.value.displayText) has a 'sticky.table.key' that only HTTP requests have; set it to client_ip"
        )
    }

    /// The index of the named pool; reports an error and returns nil if it does not exist.
    private func index(_ field: ConfigurationValue) -> Int? {
        guard let name = field.text(expecting: "the name of a pool") else { return nil }
        if let index = indicesByName[name] { return index }
        if reportsUnknownNames {
            let hint = field.report.spellingHint(
                for: name,
                among: names,
                otherwise: "pools are \(poolNamesForErrorMessage)"
            )
            field.reportError("no pool is named \(DiagnosticFormatter.quoted(name))\(hint)")
        }
        return nil
    }
}
