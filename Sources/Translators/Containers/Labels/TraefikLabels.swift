import ApusConfiguration

/// A container's Traefik labels, grouped by router, service and middleware; names are case-insensitive.
struct TraefikLabels {
    /// One label of a router, service or middleware.
    struct Option {
        var label: String
        /// The lowercase part of a Traefik label after the router, service or middleware name, such as
        /// `loadbalancer.server.port`.
        var key: String
        var value: String

        /// The first dot-separated component of the option's key, such as `tls`.
        var firstKeyComponent: Substring { key.prefix { $0 != "." } }
        var subkey: String { String(key.dropFirst(firstKeyComponent.count + 1)) }
        var isTrue: Bool { ["true", "t", "1"].contains(value.lowercased()) }
        /// The value as a duration; a bare number means seconds.
        var duration: String { QuantitySyntax.parseUnsignedInteger(value) == nil ? value : "\(value)s" }
    }

    /// Traefik options, keyed by the lowercase name of their router, service or middleware.
    typealias OptionsByName = [String: [Option]]

    private(set) var routers: OptionsByName = [:]
    private(set) var services: OptionsByName = [:]
    private(set) var middlewares: OptionsByName = [:]
    /// The names of Traefik's TCP and UDP labels, which Apus does not support.
    private(set) var nonHTTPLabels: [String] = []

    init(_ labels: [String: String]) {
        for (label, value) in labels.sorted(by: { $0.key < $1.key }) {
            let words = label.lowercased().split(separator: ".", omittingEmptySubsequences: false).map(String.init)
            guard words[0] == "traefik", words.count > 4 else { continue }
            let option = Option(label: label, key: words[4...].joined(separator: "."), value: value)
            switch (words[1], words[2]) {
            case ("http", "routers"): routers[words[3], default: []].append(option)
            case ("http", "services"): services[words[3], default: []].append(option)
            case ("http", "middlewares"): middlewares[words[3], default: []].append(option)
            case ("tcp", _), ("udp", _): nonHTTPLabels.append(label)
            default: break
            }
        }
    }

    /// Finds the Traefik middlewares that `otherMiddlewares` defines differently, and returns one label of each for error messages.
    func labelsOfMiddlewares(conflictingWith otherMiddlewares: OptionsByName) -> [String] {
        func definition(_ options: [Option]) -> Set<[String]> { Set(options.map { [$0.key, $0.value] }) }
        return middlewares.filter { definition($1) != definition(otherMiddlewares[$0] ?? $1) }.map { $1[0].label }
            .sorted()
    }

    /// The middlewares of all containers, which any router may use unless its own container defines the name.
    ///
    /// If names conflict, an enabled container wins, then the older one.
    static func middlewares(of containers: [Container]) -> OptionsByName {
        let ranked = containers.map { (rank: ($0.traefikMiddlewareConflictRank, $0.creationTime), labels: $0.labels) }
        return ranked.sorted { $0.rank < $1.rank }.reduce(into: [:]) { all, container in
            all.merge(Self(container.labels).middlewares) { first, _ in first }
        }
    }
}
