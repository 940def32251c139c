/// Finds route conditions on identity headers, which are set only after routing.
struct IdentityConditionChecker {
    private let maps: [String: ValueMap]

    init(_ maps: [ValueMap]) {
        self.maps = Dictionary(maps.map { ($0.name, $0) }, uniquingKeysWith: { first, _ in first })
    }

    /// Warns about route conditions on identity headers, which give the same result for every request; `field` is the
    /// listener's entry.
    func check(_ listener: Listener, _ field: ConfigurationValue) {
        let hidden = Set(listener.routes.strippedHeaders)
        guard !hidden.isEmpty, let list = field.entry("routes") else { return }
        let fields = list.list(of: "routes", limit: .max)
        // Skip the check if a route is invalid, which has been reported.
        guard fields.count == listener.routes.count else { return }
        for (route, field) in zip(listener.routes, fields) {
            guard let match = field.entry("match") else { continue }
            for condition in route.match.headers where hidden.contains(Listener.normalizedHeaderName(condition.name)) {
                let headers = match.entry("headers")
                let written = headers?.mappingKeys?.first { $0.lowercased() == condition.name }
                written.flatMap { headers?.entry($0) }?.warn(Self.warning(for: condition))
            }
            for condition in route.match.maps where maps[condition.name]?.dependsOnly(on: hidden) == true {
                match.entry("maps")?.entry(condition.name)?
                    .warn(
                        "the map looks up the client's identity, which is unknown before routing: all requests get the "
                            + "same value here; " + Self.remedy(map: condition.name)
                    )
            }
        }
    }

    private static func warning(for condition: Route.NamedValue) -> String {
        let effect = if case .present(false) = condition.value { "matches every request" } else { "never matches" }
        return "\(effect), since \(condition.name) is an identity header, which is only set after routing; "
            + remedy(map: "NAME")
    }

    private static func remedy(map: String) -> String {
        "choose the pool with a map instead: pool: \"${map:\(map)}\""
    }
}

extension ValueMap {
    /// Whether the map's key uses no request values except these headers.
    fileprivate func dependsOnly(on names: Set<String>) -> Bool {
        Template(key).parts.allSatisfy { part in
            switch part {
            case .text: true
            case .value(.header(let name), _): names.contains(Listener.normalizedHeaderName(name))
            case .value, .logged: false
            }
        }
    }
}
