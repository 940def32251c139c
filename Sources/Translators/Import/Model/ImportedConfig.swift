import ApusConfiguration
import ConfigurationReader

/// The Apus configuration that an import builds.
struct ImportedConfig {
    /// The imported listeners, in source order.
    var listeners: [Listener] = []
    /// The imported pools, in source order.
    ///
    /// Add and remove pools only with the methods below, which maintain the index.
    var pools: [Pool] = []
    private var poolIndicesByName: [String: Int] = [:]
    /// The top-level sections other than `listeners` and `pools`, such as `log`.
    var settings = Settings()
    /// The comments at the top of the generated file.
    var comments: [String] = []
    /// Whether the configuration being imported defines listeners, even if none could be imported.
    var sourceConfigDefinesListeners = false
    /// Whether the proxy being imported passed X-Forwarded-* headers to backends unchanged.
    var passesForwardedHeaders = false
    /// The lowercase names of forwarding headers whose incoming values are used by rules that need no setting in Apus.
    var implicitlyUsedHeaders: Set<String> = []
    /// The DNS servers as written, with an optional port, until they become `resolver.servers`.
    var nameServers: [(address: String, origin: ImportedRoute.SourceDirective)] = []
    /// The positions of groups of directives, such as an nginx `server`, that affect only the routes from the same group.
    var isolatedGroups: [Set<FilePosition>] = []
    let limits: ImportedLimits = ImportedLimits()
    /// The imported proxy's defaults that were written out as explicit settings because the Apus defaults differ.
    private(set) var defaultsCopiedFromSourceProxy = Settings()

    struct Listener: Equatable {
        var name: String
        /// The protocol: HTTP, TCP or UDP.
        var kind = ListenerProtocol.http
        var address: String
        /// Whether the source proxy accepted IPv4 clients on an IPv6 address such as `[::]:80`, as Apus does.
        var acceptsIPv4 = true
        /// All settings except the address, protocol and routes.
        var settings = Settings()
        /// The listener's routes in matching order; the first match wins.
        var routes: [ImportedRoute] = []
        /// Comments to write above the listener.
        var comments: [String] = []
    }

    /// A listener's protocol.
    enum ListenerProtocol: String {
        case http, tcp, udp
    }

    struct Pool: Equatable {
        var name: String
        /// All of the pool's settings, including `backends`.
        var settings = Settings()
        /// Comments to write above the pool.
        var comments: [String] = []
        /// The unsupported directives that decided which backends get traffic, until they are reported.
        var lostSelectionRules: [ImportDiagnostic] = []
    }

    /// Fills unset keys with the default values of the proxy being imported.
    mutating func addSourceProxyDefaults(_ values: KeyValuePairs<String, Setting>, to settings: inout Settings) {
        for (path, value) in values where settings[path] == nil {
            settings[path] = value
            if defaultsCopiedFromSourceProxy[path] == nil { defaultsCopiedFromSourceProxy[path] = value }
        }
    }

    /// Omits a default from the comment at the top if no listener, route or pool has its value.
    mutating func forgetSourceProxyDefaultIfUnused(_ path: String) {
        guard let value = defaultsCopiedFromSourceProxy[path] else { return }
        let all: [Settings] = pools.map(\.settings) + listeners.flatMap { [$0.settings] + $0.routes.map(\.settings) }
        if !all.contains(where: { $0[path] == value }) { defaultsCopiedFromSourceProxy[path] = nil }
    }

    /// Adds a YAML comment that lists the source proxy's defaults which were written out as explicit settings.
    mutating func addDefaultsComment(sourceProxyName: String) {
        guard !defaultsCopiedFromSourceProxy.isEmpty else { return }
        let all = YAMLWriter.renderInFlowStyle(.mapping(defaultsCopiedFromSourceProxy)).dropFirst().dropLast()
        comments.append("Set to match \(sourceProxyName)'s defaults; remove if not needed: \(all)")
    }

    /// Returns the index of the named pool, creating the pool if it does not exist.
    mutating func findOrAddPool(named name: String) -> Int {
        if let index = poolIndicesByName[name] { return index }
        poolIndicesByName[name] = pools.count
        pools.append(Pool(name: name))
        return pools.count - 1
    }

    mutating func removePools(named names: Set<String>) {
        pools.removeAll { names.contains($0.name) }
        poolIndicesByName = Dictionary(zip(pools.map(\.name), pools.indices)) { first, _ in first }
    }

    func pool(named name: String) -> Pool? { poolIndicesByName[name].map { pools[$0] } }

    func unusedPoolName(_ preferred: String) -> String {
        NameSanitizer.uniqueName(preferred) { poolIndicesByName[$0] != nil }
    }
}

/// Converts imported names into valid Apus listener and pool names.
enum NameSanitizer {
    /// Converts a name from the source configuration to the closest valid Apus listener or pool name.
    static func sanitize(_ text: String) -> String {
        let plain = text.map { $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) ? $0 : "-" }
        let name = String(plain.drop { !$0.isLetter && !$0.isNumber }.prefix(64))
        return name.isEmpty ? "unnamed" : name
    }

    /// The name, with a numeric suffix if it is already taken.
    static func uniqueName(_ preferred: String, taken: some Sequence<String>) -> String {
        let taken: Set<String> = Set(taken)
        return uniqueName(preferred) { taken.contains($0) }
    }

    static func uniqueName(_ preferred: String, isTaken: (String) -> Bool) -> String {
        let name = sanitize(preferred)
        guard isTaken(name) else { return name }
        func numbered(_ number: Int) -> String { "\(name.prefix(60))-\(number)" }
        // Numbers are taken in order, and thousands of sites may prefer one name, so search by bisection.
        var (taken, free): (Int, Int) = (1, 2)
        while isTaken(numbered(free)) { (taken, free) = (free, free * 2) }
        while free - taken > 1 {
            let middle: Int = (taken + free) / 2
            if isTaken(numbered(middle)) { taken = middle } else { free = middle }
        }
        return numbered(free)
    }
}
