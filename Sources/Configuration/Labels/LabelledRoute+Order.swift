extension [LabelledRoute] {
    /// Adds routes of a router that comes behind all of these.
    mutating func addBehind(_ more: Self) {
        let former = self
        self += more.flatMap(\.byListener).compactMap { route in
            former.reduce(Optional(route)) { rest, first in rest.flatMap { first.rest(of: $0) } }
        }
    }
}

extension LabelledRoute {
    /// One for each of its listeners.
    fileprivate var byListener: [Self] {
        listeners.map { listener in
            var route = self
            route.listeners = [listener]
            return route
        }
    }

    /// What is left of a router's route behind this one, which comes first by its priority; nil for nothing.
    ///
    /// Listeners put the longer path first. So where this route restricts access, a later one must not have requests of its own.
    fileprivate func rest(of other: Self) -> Self? {
        let own = keys.settings["match"]?.settings ?? Settings()
        let others = other.keys.settings["match"]?.settings ?? Settings()
        guard isGuarded || keys.settings["respond"] != nil, !isLost, other.listeners.allSatisfy(listeners.contains),
            own.entries.allSatisfy({ ["host", stringPrefix == nil ? "path_prefix" : "path_regex"].contains($0.key) })
        else { return other }
        let path = (others["path_prefix"] ?? others["path"])?.text ?? other.stringPrefix ?? ""
        if let stringPrefix, !path.hasPrefix(stringPrefix) { return other }
        if let prefix = own["path_prefix"]?.text {
            guard path == prefix && other.stringPrefix == nil || path.hasPrefix(prefix + "/") else { return other }
        }
        guard let hosts = own["host"]?.elements else { return nil }
        // A route for all hosts comes behind those for one in any case.
        guard let wanted = others["host"]?.elements else { return other }
        let left = wanted.filter { !hosts.contains($0) }
        guard !left.isEmpty else { return nil }
        var rest = other
        rest.keys.replace(["match", "host"], left.count == 1 ? left[0] : .list(left))
        return rest
    }
}
