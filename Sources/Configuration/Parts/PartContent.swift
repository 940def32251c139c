/// The pools and routes of one object outside of the file, read by the rules that hold for the file.
struct PartContent: Sendable {
    /// Named `POOL@SCOPE`; none where something is wrong with the part.
    var pools: [Pool] = []
    /// Each with the name of its listener; indices of the part's own pools begin with ``firstPool``.
    var routes: [(listener: String, route: Route)] = []
    /// Those that can be used.
    var certificates: [SuppliedCertificate] = []
    /// By listener, the proxies in front of it.
    var fronts: [String: (acceptProxy: [AddressRange], trustedProxies: [AddressRange])] = [:]
    var faults: [PartFault] = []

    /// Above the index of every pool of the file, which the listener's own settings may name.
    static let firstPool = 1 << 32
    /// Faults of one part that are told.
    private static let faultLimit = 20

    /// What the file says of the routes that are added to listeners, by the listeners' names.
    typealias OpenListeners = [String: AccessKeys]

    /// Reads a part, which shows all that is wrong with it.
    ///
    /// Where anything is, its routes answer 503: one whose access rule cannot be read must not open, nor lead to somebody else's.
    ///
    /// - Parameters:
    ///   - part: What the object adds.
    ///   - listeners: Those that it may add routes to.
    ///   - checkRegex: Gives what is wrong with a PCRE2 expression.
    ///   - checkFile: Gives what is wrong with the hash of a password.
    init(
        _ part: ConfigurationPart,
        for listeners: OpenListeners,
        checkRegex: (String) -> String?,
        checkFile: (ConfiguredFile) -> [FileProblem]
    ) {
        let allowedKeys = part.isOperators ? AllowedKeys.controllerConfigMap : AllowedKeys.tenant
        let report = FaultReport(ofPart: part.origin, allowedKeys: allowedKeys)
        let tree = part.tree
        let root = Field(value: tree.value, location: tree.location, path: "", report: report)
        var read: [(listener: String, route: Route, path: String)] = []
        if tree.value != .mapping([]), let section = Section(root, keys: ["pools", "listeners"]) {
            let named = section.field("pools")?.named("pools", limit: Configuration.poolLimit) ?? []
            pools = named.map { entry in
                var pool = Pool.read(entry, of: part.scope, supplied: part.lists[entry.name])
                guard let trust = part.backendTrust[entry.name] else { return pool }
                report.expect(file: .suppliedTrust(trust), at: entry.field)
                pool.tls?.supplied = trust
                pool.tls?.depth = trust.depth
                return pool
            }
            let names = PoolNames(ofPart: named.map(\.name), first: Self.firstPool)
            for entry in section.field("listeners")?.named("listeners", limit: listeners.count + 1) ?? [] {
                read += readListener(entry, pools: names, listeners: listeners, of: part)
            }
        }
        report.check(regex: checkRegex, file: checkFile)
        let errors = report.finish()?.errors ?? []
        faults = (errors + report.warnings).prefix(Self.faultLimit).map { error in
            PartFault(origin: part.origin, path: error.path, message: error.message, isWarning: error.isWarning)
        }
        for certificate in part.certificates {
            let problems = checkFile(.suppliedCertificate(certificate))
            if problems.allSatisfy(\.isWarning) { certificates.append(certificate) }
            faults += problems.map {
                PartFault(origin: part.origin, path: certificate.name, message: $0.message, isWarning: true)
            }
        }
        guard !errors.isEmpty else {
            routes = read.map { ($0.listener, $0.route) }
            return
        }
        (pools, fronts) = ([], [:])
        for (listener, route, path) in read {
            // What a route with wrong conditions is for cannot be known, and one without any would close other objects' sites.
            guard route.match != Route.Match(), !errors.contains(where: { $0.path.hasPrefix("\(path).match") }) else {
                continue
            }
            let answer = Route.FixedAnswer(status: 503, body: ConfigurationPart.closedText)
            routes.append((listener, Route(match: route.match, target: .respond(answer))))
        }
    }

    private mutating func readListener(
        _ entry: NamedField,
        pools: PoolNames,
        listeners: OpenListeners,
        of part: ConfigurationPart
    ) -> [(listener: String, route: Route, path: String)] {
        guard let access = listeners[entry.name] else {
            let open = listeners.keys.sorted().joined(separator: ", ")
            entry.failName("this listener takes no routes from here; those that do are \(open)")
            return []
        }
        if part.isOperators {
            let section = Section(entry.field, keys: ["accept_proxy", "trusted_proxies"])
            let ranges = { (key: String) in section?.field(key)?.addressRanges() ?? [] }
            fronts[entry.name] = (ranges("accept_proxy"), ranges("trusted_proxies"))
            return []
        }
        let list = Section(entry.field, keys: ["routes"])?.required("routes", "what the listener leads to the pools")
        let fields = list?.list(of: "routes", limit: Listener.routeLimit) ?? []
        return fields.enumerated().compactMap { index, field in
            guard var route = Route.read(field, pools: pools, access: access)?.route else { return nil }
            route.countedAs = part.sharesLimits ? part.origin : "\(part.origin) \(index)"
            if part.source == .kubernetes, route.authentication != access.authentication {
                route.hasHostScopedIdentity = true
            }
            return (entry.name, route, field.path)
        }
    }
}

extension ConfigurationPart {
    /// What would close its routes, on listeners that ask nothing of clients themselves.
    package func errors(onListeners names: [String], checkRegex: (String) -> String?) -> [PartFault] {
        let listeners = Dictionary(names.map { ($0, AccessKeys()) }) { first, _ in first }
        return PartContent(self, for: listeners, checkRegex: checkRegex) { _ in [] }.faults.filter { !$0.isWarning }
    }
}
