import ApusConfiguration

// What is done when all files are read: a configuration needs at least one listener, one pool and one backend.

extension Site {
    /// The address that is written where the files are a part that names no backends.
    private static let placeholder = "127.0.0.1:8000"
    /// An address at which nothing ever listens.
    private static let nowhere = "unix:/run/apus/nowhere.sock"
    /// Keys that routes may have in place of their pool's: where all routes to a pool agree, the pool gets them.
    private static let poolKeys = ["timeouts.response", "timeouts.idle", "timeouts.tunnel", "retries"]
    /// Keys that routes may have in place of their listener's.
    private static let listenerKeys =
        ["limits.body_size", "timeouts.body", "rate_limit", "client_limit"] + [
            "error_pages", "intercept_errors", "compression", "rewrite_back", "response_rules",
        ]
    /// Those of them that make a difference to files, too.
    private static let fileKeys: Set = ["rate_limit", "client_limit", "error_pages", "compression"]

    /// Adds what is missing, and moves settings that all routes share to their pool or listener.
    ///
    /// Files without listeners are taken for a part of a configuration, which gets placeholders. Whole ones get nothing that would
    /// listen, or lead requests, where nobody has said so.
    mutating func finish(_ remarks: Remarks) {
        let isPart = listeners.isEmpty && !hasListeners
        hasListeners = !isPart
        for name in listeners.flatMap({ $0.routes.flatMap(\.pools) }) { _ = pool(named: name) }
        if !isPart { answerForMissingPools(remarks) }
        listeners.removeAll { $0.kind != .http && $0.routes.isEmpty }
        for index in listeners.indices where listeners[index].routes.isEmpty {
            listeners[index].routes = [.status(404, comments: ["Nothing is served here."])]
        }
        if pools.isEmpty { pools.append(Pool(name: isPart ? "web" : "nowhere")) }
        for index in pools.indices where pools[index].settings["backends"] == nil {
            pools[index].settings["backends"] = [.text(isPart ? Self.placeholder : Self.nowhere)]
            pools[index].comments.append(
                isPart
                    ? "PLACEHOLDER: the files name no backends; write their addresses here."
                    : "PLACEHOLDER: no request goes here; a configuration has at least one pool."
            )
        }
        if listeners.isEmpty {
            var listener = Listener(name: isPart ? "web" : "nowhere", address: isPart ? "0.0.0.0:8080" : Self.nowhere)
            listener.routes = isPart ? [.pool(pools[0].name)] : [.status(501)]
            listener.comments = ["PLACEHOLDER: the files do not say where clients come in; write the address here."]
            listeners = [listener]
        }
        keepOutIPv4()
        for key in Self.poolKeys { liftToPools(key) }
        for key in Self.listenerKeys { liftToListeners(key) }
        if settings["admin"] == nil, listeners.contains(where: { $0.address.hasSuffix(":9901") }) {
            settings["admin.address"] = "127.0.0.1:9902"
        }
    }

    /// Closes listeners at `[::]` to IPv4 where the other program took none on that port.
    private mutating func keepOutIPv4() {
        for (index, listener) in listeners.enumerated() where !listener.takesIPv4 && listener.address.hasPrefix("[::]:")
        {
            let twin = "0.0.0.0" + listener.address.dropFirst("[::]".count)
            guard !listeners.contains(where: { $0.address == twin && $0.kind == listener.kind }) else { continue }
            listeners[index].settings["accept_from"] = "::/0"
        }
    }

    /// Answers 501 where a route leads to a pool for which the files name no backends.
    private mutating func answerForMissingPools(_ remarks: Remarks) {
        let missing = Set(pools.filter { $0.settings["backends"] == nil }.map(\.name))
        for listener in listeners.indices {
            for index in listeners[listener].routes.indices.reversed() {
                let route = listeners[listener].routes[index]
                guard let name = route.pools.first(where: missing.contains) else { continue }
                let place = route.origin?.place ?? Place(file: "-", line: 1)
                let advice = "the files name no backends for it: write the pool, and lead there"
                let comment = remarks.add(.unserved, "pool \(name)", at: place, advice)
                if listeners[listener].kind == .http {
                    var answer = WrittenRoute.unserved(comment)
                    (answer.match, answer.origin) = (route.match, route.origin)
                    answer.comments = route.comments + answer.comments
                    listeners[listener].routes[index] = answer
                } else {
                    // Nor may a later route take its connections.
                    listeners[listener].routes.removeSubrange(index...)
                    listeners[listener].comments.append(comment)
                }
            }
        }
        let comments = pools.filter { missing.contains($0.name) }.flatMap(\.comments)
        self.comments += comments.filter { !self.comments.contains($0) }
        pools.removeAll { missing.contains($0.name) }
    }

    private mutating func liftToPools(_ key: String) {
        for index in pools.indices where pools[index].settings[key] == nil {
            let name = pools[index].name
            let values = listeners.flatMap(\.routes).filter { $0.pools == [name] }.map { $0.settings[key] }
            guard let first = values.first, let value = first, values.allSatisfy({ $0 == value }) else { continue }
            pools[index].settings[key] = value
            for listener in listeners.indices {
                for route in listeners[listener].routes.indices where listeners[listener].routes[route].pools == [name]
                {
                    listeners[listener].routes[route].settings[key] = nil
                }
            }
        }
    }

    private mutating func liftToListeners(_ key: String) {
        for index in listeners.indices where listeners[index].settings[key] == nil {
            let routes = listeners[index].routes
            let values = routes.filter { $0.isForwarded || Self.fileKeys.contains(key) && $0.target["files"] != nil }
                .map { $0.settings[key] }
            guard let first = values.first, let value = first, values.allSatisfy({ $0 == value }) else { continue }
            // The listener's rules hold for the node's own answers too, which have fields of their own.
            let isForAll = key != "response_rules" || value.elements.allSatisfy(\.onlyRemoves)
            guard isForAll || routes.allSatisfy(\.isForwarded) else { continue }
            listeners[index].settings[key] = value
            for route in routes.indices where routes[route].settings[key] == value {
                listeners[index].routes[route].settings[key] = nil
            }
        }
    }
}

extension Setting {
    /// Whether a rule for answers only takes fields away.
    fileprivate var onlyRemoves: Bool {
        settings.entries.map(\.key) == ["headers"] && settings["headers"]?.settings.entries.map(\.key) == ["remove"]
    }
}
