package import ApusConfiguration

/// The configuration contributed by one object of a dynamic source, such as a container or an Ingress.
@dynamicMemberLookup
package struct ConfigurationFragment: Sendable, Equatable {
    /// The unique, human-readable name of the source container or Kubernetes object, such as `container shop-web-1`.
    package var origin: String
    /// The creation time of the container or Kubernetes object, in Unix seconds; the older one wins a conflict.
    package var createdAtUnixSeconds: Int
    private var sections: Sections
    private var options: CopyOnWrite<Options> = CopyOnWrite(Options())

    package subscript<Value>(dynamicMember path: WritableKeyPath<Options, Value>) -> Value {
        get { options.box.value[keyPath: path] }
        _modify { yield &options.value[keyPath: path] }
    }

    /// The settings that have no key in the configuration file, accessible as dynamic members of the fragment.
    ///
    /// They are stored on the heap, because several tables hold a copy of each of thousands of fragments.
    package struct Options: Sendable, Equatable {
        package var source = DynamicConfigSourceKind.docker
        /// The `SUFFIX` in this fragment's pool names, `POOL@SUFFIX`; nil uses the name of the container or Kubernetes object.
        package var explicitPoolNameSuffix: String?
        /// Maps each pool without a `backends` key to the name of the dynamically updated list that provides its backends.
        package var backendListNamesByPool: [String: String] = [:]
        package var certificates: [InMemoryCertificate] = []
        /// The CAs and client certificate for each pool with `tls`, by pool name.
        package var backendTLSByPool: [String: InMemoryBackendTLSMaterial] = [:]
        /// The hosts that a `tls: auto` listener orders certificates for; nil for all hosts of the routes.
        package var acmeHosts: [String]?
        /// For each generated path regex, the path as originally written, which is used for conflict detection and route
        /// ordering.
        package var originalPathsByRegex: [String: String] = [:]
        /// The header and query regexes generated from negated conditions.
        ///
        /// Every occurrence of a repeated header or parameter must match them.
        package var regexesFromNegatedConditions: Set<String> = []
        /// The ordering options of each route, in the order of the `listeners` section; empty for the default order.
        package var routeOrderingOptions: [RouteOrderingOptions] = []
        /// For each route, the path and header changes to apply to its `forward_auth` request, in the order of `listeners`.
        package var changesBeforeForwardAuthByRoute: [RequestChangesBeforeForwardAuth?] = []
        /// Whether this fragment's routes share their rate and concurrency limit counters, as the routes of one Ingress do.
        package var sharesLimitsAcrossRoutes = false
        /// Whether `${request_id}` on this fragment's routes uses the client's `X-Request-ID` header if present.
        package var keepsClientRequestID = false
        /// The client certificate policy of each SNI name that has one.
        package var clientCertificatePoliciesBySNI: [String: ClientCertificatePolicy] = [:]
        /// The next time, in Unix seconds, at which one of the fragment's certificates or CRLs expires or becomes valid, if any.
        ///
        /// The Kubernetes translator then recomputes this value, which makes the fragment count as changed and be validated
        /// again.
        package var certificateRevalidationTime: Int?
        /// The pool that gets the undecrypted TLS connections for each SNI name.
        package var passthroughPoolsBySNI: [String: String] = [:]
        /// Whether this configuration comes from the node's operator rather than a tenant, and so may set trusted proxies.
        package var isWrittenByNodeOperator = false

        /// The weighted splits among consecutive routes with the same match, by listener name.
        ///
        /// Each entry maps the index of a split's first route to the positive weights of its routes.
        package var splitWeightsByListener: [String: [Int: [Int]]] = [:]

        /// The additional listeners that this fragment defines, such as those of a Kubernetes Gateway.
        package var dynamicListeners: [DynamicGatewayListener] = []
        /// Maps each Gateway listener that serves this fragment's routes to the static listener whose settings it copies.
        ///
        /// If not empty, static listeners get none of the routes.
        package var templateListenerNamesByListener: [String: String] = [:]
    }

    /// The body of the 503 response from routes whose rules cannot be applied.
    package static let invalidRouteResponseBody = "The configuration of this site has an error.\n"

    /// The fragment's `pools` and `listeners` sections, structured as in the configuration file.
    private enum Sections: Equatable {
        case tree(ConfigurationTree)
        /// The sections serialized into one buffer, which saves memory with thousands of source objects.
        case settings(SerializedSettings)
    }

    /// Creates a configuration fragment from a parsed tree, whose values carry source locations for error messages.
    package init(origin: String, createdAtUnixSeconds: Int, tree: ConfigurationTree) {
        (self.origin, self.createdAtUnixSeconds, self.sections) = (origin, createdAtUnixSeconds, .tree(tree))
    }

    package init(origin: String, createdAtUnixSeconds: Int, settings: Settings) {
        (self.origin, self.createdAtUnixSeconds, self.sections) = (
            origin, createdAtUnixSeconds, .settings(SerializedSettings(settings))
        )
    }

    package var tree: ConfigurationTree {
        switch sections {
        case .tree(let tree): tree
        case .settings(let packed):
            ConfigurationTree(.mapping(packed.settings)) { _ in SourceLocation(line: 0, column: 1) }
        }
    }

    package var ageSortKey: ConfigFragmentAgeSortKey {
        ConfigFragmentAgeSortKey(createdAtUnixSeconds: createdAtUnixSeconds, origin: origin)
    }

    /// The suffix appended to this fragment's pool names after `@`.
    var poolNameSuffix: String {
        self.explicitPoolNameSuffix
            ?? NameSyntax.sanitizedName(origin.split(separator: " ").last.map(String.init) ?? "", maxLength: 64)
    }
}

/// Configuration fragments, keyed by the name of their source object.
package typealias ConfigurationFragmentTable = CopyOnWriteShardedTable<ConfigurationFragment>

extension ConfigurationFragmentTable {
    package init(_ fragments: [ConfigurationFragment]) {
        self.init()
        for fragment in fragments { self[fragment.origin] = fragment }
    }
}

/// A dynamic source of pools and routes; the raw value is its configuration section.
package enum DynamicConfigSourceKind: String, Sendable, CaseIterable {
    case docker, kubernetes
}

/// The configuration fragments and errors that one dynamic source, Docker or Kubernetes, currently provides.
package struct DynamicConfigSourceState: Sendable, Equatable {
    package var fragments: ConfigurationFragmentTable
    /// Errors and warnings about Docker or Kubernetes input that was ignored.
    package var diagnostics: [DynamicConfigDiagnostic]
    /// The error that prevents watching Docker or Kubernetes for changes; nil while the watch works.
    package var watchError: String?

    package init(
        fragments: [ConfigurationFragment] = [],
        diagnostics: [DynamicConfigDiagnostic] = [],
        watchError: String? = nil
    ) {
        (self.fragments, self.diagnostics, self.watchError) = (
            ConfigurationFragmentTable(fragments), diagnostics, watchError
        )
    }
}

extension SortableDynamicConfigDiagnostic {
    init(_ diagnostic: DynamicConfigDiagnostic, of fragment: ConfigurationFragment) {
        self.init(age: fragment.ageSortKey, diagnostic: diagnostic)
    }
}
