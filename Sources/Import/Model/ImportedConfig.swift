import ApusConfiguration

/// The Apus configuration that an import builds.
struct ImportedConfig {
    /// The imported listeners, in source order.
    var listeners: [Listener] = []
    /// The imported pools, in source order.
    var pools: [Pool] = []
    /// The top-level sections other than `listeners` and `pools`, such as `log`.
    var settings = Settings()
    /// The comments at the top of the generated file.
    var comments: [String] = []
    /// Whether the source defines listeners, even if none could be imported.
    var sourceDefinesListeners = false
    /// Whether the source passed X-Forwarded-* headers to backends unchanged.
    var passesForwardedHeaders = false
    /// Whether backend responses could trigger internal redirects in the source.
    var hasInternalRedirects = false
    /// The source product's defaults that were made explicit because Apus has different ones.
    private(set) var addedDefaults = Settings()

    /// A listener with its routes.
    struct Listener: Equatable {
        var name: String
        /// The protocol: HTTP, TCP or UDP.
        var kind = Kind.http
        var address: String
        /// Whether the source accepted IPv4 clients on an address such as `[::]:80`, as Apus does.
        var acceptsIPv4 = true
        /// All settings except the address, protocol and routes.
        var settings = Settings()
        /// The routes.
        ///
        /// The first match wins.
        var routes: [ImportedRoute] = []
        /// Comments to write above the listener.
        var comments: [String] = []
    }

    /// A listener's protocol.
    enum Kind: String {
        case http, tcp, udp
    }

    /// An imported pool of backends.
    struct Pool: Equatable {
        var name: String
        /// All settings, including `backends`.
        var settings = Settings()
        /// Comments to write above the pool.
        var comments: [String] = []
    }

    /// Adds the source product's defaults for keys that are unset.
    mutating func addDefaults(_ values: KeyValuePairs<String, Setting>, to settings: inout Settings) {
        for (path, value) in values where settings[path] == nil {
            settings[path] = value
            if addedDefaults[path] == nil { addedDefaults[path] = value }
        }
    }

    /// Adds a comment that lists the defaults that were made explicit.
    mutating func addDefaultsComment(of program: String) {
        guard !addedDefaults.isEmpty else { return }
        let all = YAMLWriter.flowStyle(.mapping(addedDefaults)).dropFirst().dropLast()
        comments.append("Set to match \(program)'s defaults; remove if not needed: \(all)")
    }

    /// The index of the pool with a name, which is created if it does not exist.
    mutating func findOrAddPool(named name: String) -> Int {
        if let index = pools.firstIndex(where: { $0.name == name }) { return index }
        pools.append(Pool(name: name))
        return pools.count - 1
    }
}

/// Converts imported names into valid Apus listener and pool names.
enum NameSanitizer {
    /// The closest valid Apus name.
    static func sanitize(_ text: String) -> String {
        let plain = text.map { $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) ? $0 : "-" }
        let name = String(plain.drop { !$0.isLetter && !$0.isNumber }.prefix(64))
        return name.isEmpty ? "unnamed" : name
    }

    /// The name, with a numeric suffix if it is already taken.
    static func uniqueName(_ preferred: String, taken: some Sequence<String>) -> String {
        let taken = Set(taken)
        let name = sanitize(preferred)
        guard taken.contains(name) else { return name }
        return (2...).lazy.map { "\(name.prefix(60))-\($0)" }.first { !taken.contains($0) } ?? name
    }
}
