/// The configuration contributed by one object of a dynamic source, such as a container or an Ingress.
package struct ConfigurationFragment: Sendable, Equatable {
    /// The object's unique, human-readable name, such as `container shop-web-1`.
    package var origin: String
    /// The object's creation time in Unix seconds; the older fragment wins a conflict.
    package var created: Int
    private var sections: Sections
    package var source = FragmentSource.docker
    /// The suffix of the pool names; nil uses the last word of the origin.
    package var ownScope: String?
    /// The backend list that the source supplies for each pool without `backends`, by pool name.
    package var lists: [String: String] = [:]
    package var certificates: [SuppliedCertificate] = []
    /// The CAs and client certificate for each pool with `tls`, by pool name.
    package var backendTrust: [String: SuppliedBackendTLS] = [:]
    /// The hosts that a `tls: auto` listener orders certificates for; nil for all hosts of the routes.
    package var orderedHosts: [String]?
    /// Maps each regex generated from a path to that path, which determines the route's ownership and rank.
    package var writtenPaths: [String: String] = [:]
    /// Whether all routes count a client's requests against one limit.
    package var sharesLimits = false
    /// Whether the node's operator wrote the fragment, which may then set the listeners' trusted proxies.
    package var isOperators = false

    /// The listeners that the fragment opens.
    package var openedListeners: [DynamicListener] = []
    /// The ``OpenedListener/template`` of each dynamic listener that gets the routes, by listener name.
    ///
    /// If not empty, static listeners get none of the routes.
    package var listenerModels: [String: String] = [:]

    /// The body of the 503 response from routes whose rules cannot be applied.
    package static let closedText = "The configuration of this site has an error.\n"

    /// As in the file: `pools` by name, and `listeners` by name with `routes`.
    private enum Sections: Equatable {
        case tree(ConfigurationTree)
        /// For sources that have thousands of parts.
        case settings(PackedSettings)
    }

    /// Creates a fragment whose values have source locations.
    package init(origin: String, created: Int, tree: ConfigurationTree) {
        (self.origin, self.created, self.sections) = (origin, created, .tree(tree))
    }

    package init(origin: String, created: Int, settings: Settings) {
        (self.origin, self.created, self.sections) = (origin, created, .settings(PackedSettings(settings)))
    }

    package var tree: ConfigurationTree {
        switch sections {
        case .tree(let tree): tree
        case .settings(let packed): ConfigurationTree(.mapping(packed.settings)) { _ in SourceLocation(line: 0, column: 1) }
        }
    }

    package var age: FragmentAge { FragmentAge(created: created, origin: origin) }

    /// The suffix of the pool names.
    var scope: String {
        ownScope ?? NameSyntax.nameLike(origin.split(separator: " ").last.map(String.init) ?? "", length: 64)
    }
}

/// The sort key of fragments: oldest first, then by origin.
package struct FragmentAge: Comparable, Sendable {
    var created: Int
    var origin: String

    package static func < (one: Self, other: Self) -> Bool {
        (one.created, one.origin) < (other.created, other.origin)
    }
}

/// Fragments by origin.
package typealias FragmentTable = ShardedTable<ConfigurationFragment>

extension FragmentTable {
    package init(_ parts: [ConfigurationFragment]) {
        self.init()
        for part in parts { self[part.origin] = part }
    }
}

/// A dynamic source of pools and routes; the raw value is its configuration section.
package enum FragmentSource: String, Sendable, CaseIterable {
    case docker, kubernetes
}

/// The current contribution of one dynamic source.
package struct SourceState: Sendable, Equatable {
    package var parts: FragmentTable
    /// Errors and warnings about input that the source ignored.
    package var faults: [FragmentError]
    /// Why the source cannot report changes; nil while it can.
    package var trouble: String?

    package init(parts: [ConfigurationFragment] = [], faults: [FragmentError] = [], trouble: String? = nil) {
        (self.parts, self.faults, self.trouble) = (FragmentTable(parts), faults, trouble)
    }
}

/// A certificate supplied by a dynamic source.
package struct SuppliedCertificate: Sendable, Hashable {
    /// A unique, human-readable name, such as `secret shop/web-tls`.
    package var name: String
    /// PEM: the leaf certificate, then its intermediates.
    package var chain: [UInt8]
    /// PEM; never logged.
    package var key: [UInt8]
    /// The SNI names to serve the certificate for, regardless of its SANs, so that it cannot capture other hosts.
    ///
    /// Empty for the default certificate.
    package var hosts: [String]

    package init(name: String, chain: [UInt8], key: [UInt8], hosts: [String]) {
        (self.name, self.chain, self.key, self.hosts) = (name, chain, key, hosts)
    }
}

/// Backend TLS material supplied by a dynamic source.
package struct SuppliedBackendTLS: Sendable, Hashable {
    /// A human-readable name, such as `secret shop/backends`.
    package var name: String
    /// PEM: the CAs that verify backend certificates; nil disables verification.
    package var authorities: [UInt8]?
    /// The maximum number of intermediate CAs; nil for no limit.
    package var depth: Int?
    /// The client certificate presented to backends, if any.
    package var certificate: SuppliedCertificate?

    package init(name: String) { self.name = name }
}
