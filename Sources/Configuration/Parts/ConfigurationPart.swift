/// What one object outside of the file, such as a container or an Ingress, adds to the configuration.
package struct ConfigurationPart: Sendable, Equatable {
    /// Where people look for it, such as `container shop-web-1`; no other object has the same.
    package var origin: String
    /// Seconds since 1970 when the object was made; of two parts that claim the same, the older one has it.
    package var created: Int
    private var sections: Sections
    package var source = PartSource.docker
    /// What the names of its pools end with; nil for the last word of its origin.
    package var ownScope: String?
    /// By the name of a pool that has no `backends`, the list that the source supplies for it.
    package var lists: [String: String] = [:]
    package var certificates: [SuppliedCertificate] = []
    /// By the name of a pool that has `tls`, what its backends are verified by and are shown.
    package var backendTrust: [String: SuppliedTrust] = [:]
    /// The hosts that certificates are ordered for, by a listener with `tls: auto`; nil for all that its routes name.
    package var orderedHosts: [String]?
    /// By an expression that was made of a path, that path: it says whose the route is, and how early it comes.
    package var writtenPaths: [String: String] = [:]
    /// Whether a client's requests to all its routes count in one limit.
    package var sharesLimits = false
    /// Whether the node's operator has written it: then it may name the proxies in front of listeners.
    package var isOperators = false

    /// The listeners that it opens besides the file's.
    package var openedListeners: [OpenedListener] = []
    /// By the name of an opened listener that gets its routes, that one's ``OpenedListener/model``.
    ///
    /// A part that has any gives no routes to the file's listeners.
    package var listenerModels: [String: String] = [:]

    /// What routes answer, with 503, that must not open since their rules cannot be applied.
    package static let closedText = "The configuration of this site has an error.\n"

    /// As in the file: `pools` by name, and `listeners` by name with `routes`.
    private enum Sections: Equatable {
        case tree(Tree)
        /// For sources that have thousands of parts.
        case settings(PackedSettings)
    }

    /// A part whose values know where they were written.
    package init(origin: String, created: Int, tree: Tree) {
        (self.origin, self.created, self.sections) = (origin, created, .tree(tree))
    }

    package init(origin: String, created: Int, settings: Settings) {
        (self.origin, self.created, self.sections) = (origin, created, .settings(PackedSettings(settings)))
    }

    package var tree: Tree {
        switch sections {
        case .tree(let tree): tree
        case .settings(let packed): Tree(.mapping(packed.settings)) { _ in SourceLocation(line: 0, column: 1) }
        }
    }

    package var age: PartAge { PartAge(created: created, origin: origin) }

    /// What the names of its pools end with.
    var scope: String {
        ownScope ?? Names.nameLike(origin.split(separator: " ").last.map(String.init) ?? "", length: 64)
    }
}

/// Sorts parts: the oldest first, and those of one second by their origins.
package struct PartAge: Comparable, Sendable {
    var created: Int
    var origin: String

    package static func < (one: Self, other: Self) -> Bool {
        (one.created, one.origin) < (other.created, other.origin)
    }
}

/// Parts by their origins.
package typealias PartTable = ShardedTable<ConfigurationPart>

extension PartTable {
    package init(_ parts: [ConfigurationPart]) {
        self.init()
        for part in parts { self[part.origin] = part }
    }
}

/// A kind of place besides the file that pools and routes come from; its text is the section that names it.
package enum PartSource: String, Sendable, CaseIterable {
    case docker, kubernetes
}

/// All that one source adds now.
package struct SourceState: Sendable, Equatable {
    package var parts: PartTable
    /// What the source has left out, and what to do about each.
    package var faults: [PartFault]
    /// Why the source cannot tell of changes; nil while it can.
    package var trouble: String?

    package init(parts: [ConfigurationPart] = [], faults: [PartFault] = [], trouble: String? = nil) {
        (self.parts, self.faults, self.trouble) = (PartTable(parts), faults, trouble)
    }
}

/// A certificate that an object outside of the file brings along.
package struct SuppliedCertificate: Sendable, Hashable {
    /// Where people look for it, such as `secret shop/web-tls`; no other certificate has the same.
    package var name: String
    /// PEM: the certificate, then those that lead to its authority.
    package var chain: [UInt8]
    /// PEM; never logged.
    package var key: [UInt8]
    /// The names for which it is shown, whatever it says itself: so nobody's certificate gets others' clients.
    ///
    /// Empty for the one that is shown for all other names.
    package var hosts: [String]

    package init(name: String, chain: [UInt8], key: [UInt8], hosts: [String]) {
        (self.name, self.chain, self.key, self.hosts) = (name, chain, key, hosts)
    }
}

/// What an object outside of the file brings along for TLS to backends.
package struct SuppliedTrust: Sendable, Hashable {
    /// Where people look for it, such as `secret shop/backends`.
    package var name: String
    /// PEM: the authorities that sign the backends' certificates; nil where these are not verified.
    package var authorities: [UInt8]?
    /// How many authorities may stand between a certificate and one of those; nil for any number.
    package var depth: Int?
    /// What backends are shown; nil for nothing.
    package var certificate: SuppliedCertificate?

    package init(name: String) { self.name = name }
}
