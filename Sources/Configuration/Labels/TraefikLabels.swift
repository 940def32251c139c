/// Traefik's labels, by the objects that they configure; capitals make no difference to them.
struct TraefikLabels {
    /// What one label says of an object.
    struct Option {
        var label: String
        /// Without the object's name, in lower case: `loadbalancer.server.port`.
        var key: String
        var value: String

        /// What stands before the first dot of the key.
        var kind: Substring { key.prefix { $0 != "." } }
        var rest: String { String(key.dropFirst(kind.count + 1)) }
        var isTrue: Bool { value.lowercased() == "true" }
        /// The value as a duration, where a number has seconds.
        var duration: String { Quantity.natural(value) == nil ? value : "\(value)s" }
    }

    /// Objects of one kind by their names, in lower case.
    typealias Objects = [String: [Option]]

    private(set) var routers: Objects = [:]
    private(set) var services: Objects = [:]
    private(set) var middlewares: Objects = [:]
    /// Labels for other protocols.
    private(set) var others: [String] = []

    init(_ labels: [String: String]) {
        for (label, value) in labels.sorted(by: { $0.key < $1.key }) {
            let words = label.lowercased().split(separator: ".", omittingEmptySubsequences: false).map(String.init)
            guard words[0] == "traefik", words.count > 4 else { continue }
            let option = Option(label: label, key: words[4...].joined(separator: "."), value: value)
            switch (words[1], words[2]) {
            case ("http", "routers"): routers[words[3], default: []].append(option)
            case ("http", "services"): services[words[3], default: []].append(option)
            case ("http", "middlewares"): middlewares[words[3], default: []].append(option)
            case ("tcp", _), ("udp", _): others.append(label)
            default: break
            }
        }
    }

    /// The middlewares of all containers, which any router may name where its own container has none of that name; of two with one
    /// name the older container's counts.
    static func middlewares(of containers: [Container]) -> Objects {
        containers.sorted { $0.created < $1.created }.reduce(into: [:]) { all, container in
            all.merge(Self(container.labels).middlewares) { first, _ in first }
        }
    }
}
