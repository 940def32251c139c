/// What the labels of a container ask for.
struct LabelledSite {
    var routes: [LabelledRoute] = []
    /// Besides the main one, whose name is empty, those that labels name.
    var pools = [LabelledPool(name: "")]
    /// Labels that are left out.
    private(set) var faults: [(label: String, message: String)] = []

    /// Notes what is wrong with a label, and what to do about it.
    mutating func leaveOut(_ label: String, _ message: String) {
        guard !faults.contains(where: { $0.label == label && $0.message == message }) else { return }
        faults.append((label, message))
    }

    /// The text of another program's label; nil, after a report, for one that would stand for something of a request here.
    mutating func literal(_ text: String, of label: String) -> Setting? {
        guard Template(text).hasValues else { return .text(text) }
        leaveOut(label, "has a name in ${}, which stands for something of a request here; write it as a label of Apus")
        return nil
    }

    /// Lets nobody in by any of its routes.
    mutating func close() { for index in routes.indices { routes[index].isClosed = true } }

    /// The place of a pool, which is made where there is none of this name yet.
    mutating func pool(_ name: String) -> Int {
        if let index = pools.firstIndex(where: { $0.name == name }) { return index }
        pools.append(LabelledPool(name: name))
        return pools.count - 1
    }
}

struct LabelledRoute {
    /// What labels call it; empty where they need no name.
    var name = ""
    /// As in `routes` of the file.
    var keys = LabelledKeys()
    /// The listeners that it is added to; empty for the usual one.
    var listeners: [String] = []
    /// Whether something that restricts access cannot be applied, so that it answers 503.
    var isClosed = false
    /// Whether it is not known which requests it is for.
    var isLost = false
    /// The `PathPrefix` that its `path_regex` stands for, which determines its rank among other routes.
    var stringPrefix: String?

    /// Keys that can be left out without letting anybody in.
    private static let harmlessKeys = Set(Route.actionKeys + Answers.keys + ["cors", "request_id"])
        .subtracting(guardKeys)
    private static let guardKeys = ["basic_auth", "forward_auth", "jwt", "openid", "ban", "rate_limit", "client_limit"]

    /// Whether it restricts access.
    var isGuarded: Bool { isClosed || Self.guardKeys.contains { keys.settings[$0] != nil } }

    /// Whether it sends clients elsewhere.
    var isRedirect: Bool { keys.settings["redirect"] != nil }

    /// Draws the conclusions from keys that could not be read; an empty path stands for all of them together.
    mutating func miss(_ paths: [[String]]) {
        for path in paths {
            switch path.first {
            case "match": isLost = true
            case let key?: if !Self.harmlessKeys.contains(key) { isClosed = true }
            case nil: isClosed = true
            }
        }
    }

    /// The same requests, answered 503.
    var refusal: Self {
        var route = Self(name: name, listeners: listeners)
        if let match = keys.settings["match"] { route.keys.set(["match"], match) }
        route.keys.set(["respond", "status"], "503")
        return route
    }
}

struct LabelledPool {
    /// What labels call it.
    var name: String
    /// As in `pools` of the file, but for the backends.
    var keys = LabelledKeys()
    /// The containers' port; nil for the one that they list.
    var port: Int?
    var portLabel = ""
    /// The Compose service or the container that serves, where that is another one.
    var owner: String?
}
