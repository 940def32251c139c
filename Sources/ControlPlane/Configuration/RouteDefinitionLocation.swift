/// Where a route is defined, for `apus explain`.
///
/// All locations compare equal, so that moving a route within its file does not count as a change of the route.
package struct RouteDefinitionLocation: Sendable, Equatable {
    /// The file's path, or the name of the container or Kubernetes object; empty for a built-in route.
    private var origin = ""
    /// The line in the file; 0 if the origin is not a file.
    private var line = 0
    /// The route's lowercase keys, such as header names, whose values contain a secret.
    package private(set) var secretKeys: [String] = []

    package init() {}

    package init(origin: String, line: Int, secretKeys: [String]) {
        self.origin = origin
        self.line = line
        self.secretKeys = secretKeys
    }

    /// A description such as `apus.yaml:12` or `ingress shop/web`; nil for a built-in route.
    package var displayText: String? { origin.isEmpty ? nil : line == 0 ? origin : "\(origin):\(line)" }

    package static func == (one: Self, other: Self) -> Bool { true }

    fileprivate func isIdentical(to other: Self) -> Bool {
        line == other.line && origin == other.origin && secretKeys == other.secretKeys
    }
}

extension Configuration {
    /// Whether every route is defined at the same file and line as in `other`, which must otherwise be an equal configuration.
    package func hasSameRouteDefinitionLocations(as other: Configuration) -> Bool {
        zip(listeners, other.listeners).allSatisfy { one, other in
            zip(one.routes, other.routes).allSatisfy { $0.source.isIdentical(to: $1.source) }
                && zip(one.tcpRoutes ?? [], other.tcpRoutes ?? []).allSatisfy { $0.source.isIdentical(to: $1.source) }
        }
    }
}
