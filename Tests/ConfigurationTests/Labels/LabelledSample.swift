import Testing

@testable import ApusConfiguration

/// What becomes of containers' labels, as text that is easy to compare.
struct LabelledSample {
    /// Each part as `ORIGIN: KEYS`, in the short form of YAML.
    var parts: [String]
    /// Each label that is left out, with why.
    var faults: [String]
    /// The routes of the listener `web`, in the order in which requests are compared with them.
    var routes: [Route]

    /// Reads labels for the listeners `web` and `inside`, and has the parts joined with a file, which may find no error in them.
    init(_ containers: Container...) throws {
        let listeners = ["web", "inside"]
        let reader = LabelReader(listeners: listeners, checkRegex: { $0 == "(" ? "missing )" : nil })
        let (parts, faults) = reader.parts(of: containers)
        self.parts = parts.map { "\($0.origin): \($0.tree.short)" }
        self.faults = faults.map(\.description)
        let file = try load(
            """
            listeners: {web: {address: "0.0.0.0:80"}, inside: {address: "127.0.0.1:81"}}
            docker: {listener: [web, inside]}
            """
        )
        var merger = PartMerger()
        let (joined, joinFaults) = merger.join(PartTable(parts), to: file, checkRegex: { _ in nil })
        self.routes = Array(joined.listeners[0].routeGroups.joined())
        #expect(joinFaults.filter { !$0.isWarning } == [])
    }

    /// The only part.
    var part: String { parts.count == 1 ? parts[0] : "\(parts.count) parts" }
}

extension Container {
    /// The first container of the service.
    static func web(_ labels: [String: String]) -> Self { web(1, labels) }

    /// A container of the service `web` of the project `shop`, which lists port 8000 and is in one network with this node.
    static func web(
        _ number: Int,
        _ labels: [String: String],
        ports: [Int] = [8_000],
        networks: [Network]? = nil,
        isReady: Bool = true
    ) -> Self {
        let compose = ["com.docker.compose.project": "shop", "com.docker.compose.service": "web"]
        return Self(
            name: "shop-web-\(number)",
            labels: compose.merging(labels) { _, label in label },
            networks: networks ?? [Network(name: "shop_default", address: "172.18.0.\(number)", isShared: true)],
            ports: ports,
            isReady: isReady,
            created: number
        )
    }
}

extension Tree {
    /// The short form of YAML, without quotes.
    var short: String {
        switch value {
        case .plain(let text), .quoted(let text), .secret(let text): text
        case .list(let elements): "[\(elements.map(\.short).joined(separator: ", "))]"
        case .mapping(let entries): "{\(entries.map { "\($0.key): \($0.tree.short)" }.joined(separator: ", "))}"
        case .invalid: "?"
        }
    }
}
