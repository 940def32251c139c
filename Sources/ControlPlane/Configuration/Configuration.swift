package import Base

/// The complete, validated configuration of one node.
///
/// Callers can rely on every rule of `apus.yaml` (ranges, references between sections, unique names) without checking
/// again. The module `ConfigurationReader` creates and validates it.
package struct Configuration: Sendable, Equatable {
    /// The node's name, zone and thread count.
    package var node: NodeSettings
    /// Member discovery and gossip settings; nil for a single node, whose file has no `cluster` section.
    @Boxed package var cluster: Cluster?
    /// The listeners in file order; empty only while the node waits for its first configuration rollout from the cluster.
    ///
    /// Addresses are unique, except those with port 0.
    package var listeners: [Listener]
    /// The pools of the configuration file in order, followed by those from Docker and Kubernetes.
    package var pools: ChunkedList<Pool>
    /// The health endpoint for a layer 4 load balancer; nil without a `health` section.
    @Boxed package var healthEndpoint: Health?
    /// The admin API address; nil with `admin: off`.
    ///
    /// Default `127.0.0.1:9901`: local only, since without a token anyone can read its reports.
    package var adminAddress: Endpoint?
    /// Who may use the admin API.
    package var adminAccess: AdminAccess
    /// An extra address that serves only `/metrics`, which the admin API also serves; none by default.
    package var metricsAddress: Endpoint?
    /// The timing of a graceful shutdown.
    package var drain: Drain
    package var log: Log
    /// ACME settings; nil, the default, if no certificates are ordered.
    @Boxed package var acme: ACMESettings?
    /// DNS settings for backend names.
    package var resolver: ResolverSettings
    /// Trace export settings; nil, the default, disables export.
    @Boxed package var tracing: TracingSettings?
    /// The Docker engine whose containers add pools and routes; none by default.
    @Boxed package var docker: DockerSourceSettings?
    /// The API server whose Ingresses add pools, routes and certificates; nil for none.
    @Boxed package var kubernetes: KubernetesSourceSettings?
    /// The `maps` section: lookup tables like nginx's `map`, in file order; none by default.
    package var maps: [VariableMapDefinition]
    /// Settings for receiving configuration from cluster-wide rollouts; nil, the default, disables them on this host.
    @Boxed package var rollouts: Rollouts?
    /// The values from environment variables and files that diagnostics must hide.
    package var secrets: Secrets = Secrets()
    /// The settings that now reject traffic which the previous release served; listed only during an upgrade.
    package var upgradeSteps: [ConfigurationError] = []
    /// The ambiguous settings of a stored rollout, which would be errors in a local file or a new rollout.
    package var ambiguities: [ConfigurationError] = []
    /// The settings that are compared between members.
    package var comparableSettings: ComparableSettings = ComparableSettings()

    package init(
        node: NodeSettings,
        cluster: Cluster?,
        listeners: [Listener],
        pools: ChunkedList<Pool>,
        healthEndpoint: Health?,
        adminAddress: Endpoint?,
        adminAccess: AdminAccess,
        metricsAddress: Endpoint?,
        drain: Drain,
        log: Log,
        acme: ACMESettings?,
        resolver: ResolverSettings,
        tracing: TracingSettings?,
        docker: DockerSourceSettings?,
        kubernetes: KubernetesSourceSettings?,
        maps: [VariableMapDefinition],
        rollouts: Rollouts?
    ) {
        self.node = node
        self.cluster = cluster
        self.listeners = listeners
        self.pools = pools
        self.healthEndpoint = healthEndpoint
        self.adminAddress = adminAddress
        self.adminAccess = adminAccess
        self.metricsAddress = metricsAddress
        self.drain = drain
        self.log = log
        self.acme = acme
        self.resolver = resolver
        self.tracing = tracing
        self.docker = docker
        self.kubernetes = kubernetes
        self.maps = maps
        self.rollouts = rollouts
    }

    /// The pools of the configuration file; only these may reference files and URLs or serve TCP and UDP listeners.
    package var staticPools: [Pool] { Array(pools.prefix { $0.origin == nil }) }

    package struct Health: Sendable, Equatable {
        /// The `FileDescriptorName=` of the health endpoint's systemd socket, which all instances share and which
        /// reports the health of the whole host.
        package var systemdSocketName: String?
        /// The health endpoint's address, bound if systemd passes no socket; nil only if ``systemdSocketName`` is set.
        package var address: Endpoint?

        /// Creates a health endpoint from a systemd socket name, an address, or both.
        package init(systemdSocketName: String? = nil, address: Endpoint?) {
            self.systemdSocketName = systemdSocketName
            self.address = address
        }
    }

    package struct NodeSettings: Sendable, Equatable {
        /// Name of the node; nil means the host's name.
        package var name: String?
        /// The name of the machine, which is the same for all Apus instances on it; nil uses the system's host name.
        package var host: String?
        /// The node's rack or availability zone; none by default.
        ///
        /// Backends in the same zone are preferred.
        package var zone: String?
        /// Event loops in the data plane, 1 to 256; nil (`auto`), the default, means one for each core the process may
        /// use.
        package var threadCount: Int?
        /// The absolute path of the directory for persistent state, such as overrides.
        ///
        /// Default `/var/lib/apus`, unless that belongs to another user or configuration file.
        package var stateDirectory: String
        /// Whether the file names no state directory, and none has been chosen for it yet.
        package var isStateDirectoryDefault: Bool
        /// The maximum number of client connections, 1 to 10,000,000; further ones get 503.
        ///
        /// Nil (`auto`), the default, is half the open file limit, since each may need a backend connection.
        package var maxConnections: Int?
        /// The maximum number of in-flight requests, 1 to 10,000,000; further ones get 503.
        ///
        /// Unlimited by default.
        package var maxRequests: Int?
        /// The memory limit in bytes, at least 16 MiB; above 90 % the node accepts fewer connections.
        ///
        /// Nil (`auto`), the default, uses the machine's memory or the cgroup limit.
        package var maxMemoryBytes: Int?
        /// The size of the response cache in bytes, at least 1 MiB.
        ///
        /// Nil (`auto`), the default, is an eighth of the memory limit, and at most 256 MiB.
        package var cacheMemory: Int?

        package init(
            name: String?,
            host: String? = nil,
            zone: String? = nil,
            threadCount: Int?,
            stateDirectory: String,
            isStateDirectoryDefault: Bool = false
        ) {
            self.name = name
            self.host = host
            self.zone = zone
            self.threadCount = threadCount
            self.stateDirectory = stateDirectory
            self.isStateDirectoryDefault = isStateDirectoryDefault
        }
    }

    /// The `drain` section: the timing of a graceful shutdown.
    package struct Drain: Sendable, Equatable {
        /// How long a draining node keeps accepting connections after it reports not ready; 0 to 24 h.
        ///
        /// Default 5 s, which readiness probes may extend; see ``noticePeriod(forProbeInterval:)``.
        package var noticePeriod: Duration
        /// The longest that the notice period can get: 15 s by default, or `noticePeriod` if that is configured.
        package var maxNoticePeriod: Duration
        /// How long in-flight requests may take to finish once a draining node stops accepting connections; 0 to 24 h.
        ///
        /// Default 30 s, the same as the backend response timeout.
        package var deadline: Duration

        /// The time for a load balancer to act on a failed probe, and for jitter in its interval.
        private static let noticeMargin: Duration = .seconds(2)

        package init(noticePeriod: Duration, maxNoticePeriod: Duration? = nil, deadline: Duration) {
            self.noticePeriod = noticePeriod
            self.maxNoticePeriod = maxNoticePeriod ?? noticePeriod
            self.deadline = deadline
        }

        /// Returns the notice period in which a load balancer sees two failed probes, as far as the settings allow.
        package func noticePeriod(forProbeInterval interval: Duration?) -> Duration {
            guard let interval else { return self.noticePeriod }
            return min(max(interval * 2 + Self.noticeMargin, self.noticePeriod), self.maxNoticePeriod)
        }
    }

    package struct Log: Sendable, Equatable {
        /// Least severe level written: trace, debug, info, notice, warning, error or critical; default info.
        package var level: Level
        /// The access log destination; off by default, since it costs one write per request.
        package var accessDestination: AccessDestination
        /// `access.outputs`, which replace ``accessDestination``; none by default.
        package var conditionalOutputs: [AccessOutput] = []
        /// The access log format; JSON by default.
        package var accessFormat = AccessFormat.json
        /// Whether secrets in URLs are redacted in the access log; true by default.
        package var redactsAccessLog = true
        /// The query parameters to redact in addition to the built-in ones.
        package var redactedParameters: [String] = []
        /// `mask_client`: whether the access log has only the client's /24 or /48 network; false by default.
        package var masksClient = false
        /// A syslog destination for the node's log, in addition to standard error; none by default.
        @Boxed package var syslog: Syslog?
        /// The maximum size of an access log line or syslog message, 1 KiB to 1 MiB.
        ///
        /// Nil, the default, uses a size that most receivers accept.
        package var maxMessageSize: Int?

        /// A log level, named as in swift-log.
        package enum Level: String, Sendable, CaseIterable {
            case trace, debug, info, notice, warning, error, critical
        }

        package enum AccessDestination: Sendable, Equatable {
            case off
            case stdout
            case file(String)
            case syslog(Syslog)
        }

        package enum AccessFormat: Sendable, Equatable {
            /// Each access log line is a JSON object with all available fields.
            case json
            /// Each access log line is rendered from a template with request and response variables.
            case template(Template)
        }
    }

    /// The default size limit of a backend list in bytes, which fits about ten thousand backends.
    package static let maxBackendListBytes = 1 << 20
}

/// The position of a value in a configuration file; line and column are 1-based.
package struct SourceLocation: Sendable, Hashable {
    package var line: Int
    package var column: Int
    /// The index of the configuration file: 0 for the main file, then included files in order of inclusion.
    package var fileIndex: Int

    package init(line: Int, column: Int, fileIndex: Int = 0) {
        (self.line, self.column, self.fileIndex) = (line, column, fileIndex)
    }
}
