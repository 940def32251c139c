import ApusConfiguration

extension RouteDefinitionLocation {
    init(_ field: ConfigurationValue) {
        let origin: String = field.report.sourceName(of: field.location)
        guard !field.report.isForDynamicSource else {
            self.init(origin: origin, line: 0, secretKeys: [])
            return
        }

        var secretKeys: [String] = []
        ConfigurationTree(value: field.value, location: field.location).forEachScalar { _, location, keys in
            if let key = keys.last, field.report.secretTracker.containsSecret(at: location) {
                secretKeys.append(key.lowercased())
            }
        }
        self.init(origin: origin, line: field.location.line, secretKeys: secretKeys)
    }
}

extension Route {
    /// Returns a copy of the route that records where `field` is defined.
    func withDefinitionLocation(of field: ConfigurationValue) -> Route {
        var route = self
        route.source = RouteDefinitionLocation(field)
        return route
    }
}
