/// The routes and pools that a container's labels define.
struct LabelConfiguration {
    var routes: [LabelRoute] = []
    /// The default pool, whose name is empty, followed by the named pools.
    var pools = [LabelPool(name: "")]
    /// An error for each ignored label.
    private(set) var faults: [(label: String, message: String)] = []

    /// Records an error for a label, once.
    mutating func leaveOut(_ label: String, _ message: String) {
        guard !faults.contains(where: { $0.label == label && $0.message == message }) else { return }
        faults.append((label, message))
    }

    /// Returns a Traefik label's value as a literal; reports an error and returns nil if it contains an Apus variable.
    mutating func literal(_ text: String, of label: String) -> Setting? {
        guard Template(text).hasValues else { return .text(text) }
        leaveOut(label, "contains ${}, which Apus would expand as a request variable; use an Apus label")
        return nil
    }

    /// Makes every route respond 503.
    mutating func close() { for index in routes.indices { routes[index].isClosed = true } }

    /// Returns the index of the named pool, creating the pool if needed.
    mutating func pool(_ name: String) -> Int {
        if let index = pools.firstIndex(where: { $0.name == name }) { return index }
        pools.append(LabelPool(name: name))
        return pools.count - 1
    }
}

struct LabelRoute {
    /// The name used in labels; empty for the default route.
    var name = ""
    /// The same keys as an entry of `routes`.
    var keys = LabelSettings()
    /// The listeners that get the route; empty for the default listener.
    var listeners: [String] = []
    /// Whether the route responds 503 because an access restriction cannot be applied.
    var isClosed = false
    /// Whether the match could not be parsed.
    var isLost = false
    /// The `PathPrefix` that its `path_regex` stands for, which determines its rank among other routes.
    var stringPrefix: String?

    /// Keys that can be dropped without weakening access control.
    private static let harmlessKeys = Set(Route.actionKeys + ResponseSettings.keys + ["cors", "request_id"])
        .subtracting(guardKeys)
    private static let guardKeys = ["basic_auth", "forward_auth", "jwt", "openid", "ban", "rate_limit", "client_limit"]

    var isGuarded: Bool { isClosed || Self.guardKeys.contains { keys.settings[$0] != nil } }

    var isRedirect: Bool { keys.settings["redirect"] != nil }

    /// Blocks or invalidates the route depending on which keys were dropped; an empty path means the whole route.
    mutating func miss(_ paths: [[String]]) {
        for path in paths {
            switch path.first {
            case "match": isLost = true
            case let key?: if !Self.harmlessKeys.contains(key) { isClosed = true }
            case nil: isClosed = true
            }
        }
    }

    /// A route with the same match that responds 503.
    var refusal: Self {
        var route = Self(name: name, listeners: listeners)
        if let match = keys.settings["match"] { route.keys.set(["match"], match) }
        route.keys.set(["respond", "status"], "503")
        return route
    }
}

struct LabelPool {
    /// The name used in labels.
    var name: String
    /// The same keys as an entry of `pools`, except for `backends`.
    var keys = LabelSettings()
    /// The container port; nil uses the exposed port.
    var port: Int?
    var portLabel = ""
    /// The other Compose service or container that provides the backends, if any.
    var owner: String?
}
