/// A whole, validated configuration of one node.
///
/// The value is immutable: whoever holds one may rely on every rule of `apus.yaml` (ranges, references between sections,
/// unique names) without checking again. It is made by ``Configuration/load(yaml:file:checkRegex:)`` only.
package struct Configuration: Sendable, Equatable {
    /// What this node is called, where it stands and how many event loops it runs.
    package var node: NodeSettings
    /// How this node finds the others; nil for a single node, when the file has no `cluster` section.
    package var cluster: Cluster?
    /// Listeners in the file's order; empty only before a first rollout, and no two with one address (but for port 0).
    package var listeners: [Listener]
    /// The file's pools in its order, then those that objects outside of it add.
    package var pools: ChunkedList<Pool>
    /// Where the layer 4 front probes this node; nil when the file has no `health` section.
    package var health: Health?
    /// Where the admin API answers; nil when switched off with `admin: off`.
    ///
    /// Default `127.0.0.1:9901`: this host only, since without a token the API takes commands of everybody.
    package var admin: Endpoint?
    /// Who may use the admin API.
    package var adminAccess = AdminAccess()
    /// An address that serves `/metrics` alone, besides the admin API; nil, the default, for none.
    package var metrics: Endpoint?
    /// How a node shuts down.
    package var drain: Drain
    package var log: Log
    /// Where certificates come from; nil, the default, where none are ordered.
    package var certificates: Certificates?
    /// How names of backends are looked up.
    package var resolver = ResolverSettings()
    /// Where spans of requests are sent; nil, the default, for nowhere.
    package var traces: Traces?
    /// Whose containers add pools and routes; nil, the default, for nobody's.
    package var docker: DockerSource?
    /// The API server whose Ingresses add pools, routes and certificates; nil for none.
    package var kubernetes: KubernetesSource?
    /// Tables that values of requests are looked up in, in the file's order; default none.
    package var maps: [ValueMap] = []
    /// Nil, the default, where the host takes nothing from rollouts.
    package var rollouts: Rollouts?

    /// The pools that the file names; only these may have files and URLs, or serve listeners of TCP and UDP.
    package var filePools: [Pool] { Array(pools.prefix { $0.origin == nil }) }

    package struct Health: Sendable, Equatable {
        /// `FileDescriptorName=` of a socket unit, shared by the instances of a host: its answer is the host's.
        package var socket: String?
        /// Where it listens otherwise; nil only with a ``socket``.
        package var address: Endpoint?

        /// A health endpoint: a socket of systemd, an address, or both.
        package init(socket: String? = nil, address: Endpoint?) {
            self.socket = socket
            self.address = address
        }
    }

    package struct NodeSettings: Sendable, Equatable {
        /// Name of the node; nil means the host's name.
        package var name: String?
        /// Name of the host, alike for all its instances; nil means the host's own name.
        package var host: String?
        /// Where the node stands, such as a rack or an availability zone; nil, the default, for nowhere in particular.
        ///
        /// Backends of the same zone come first.
        package var zone: String?
        /// Event loops in the data plane, 1 to 256; nil (`auto`), the default, means one for each core the process may use.
        package var threads: Int?
        /// Directory for what outlives the process, such as an operator's overrides: an absolute path.
        ///
        /// Default `/var/lib/apus`, which systemd makes for the unit (`StateDirectory=`).
        package var stateDirectory: String
        /// Client connections at a time, 1 to 10,000,000; more are answered 503.
        ///
        /// nil (`auto`), the default: half as many as the process may open files, since each may need another one for its
        /// backend.
        package var maxConnections: Int?
        /// Requests under way at a time, 1 to 10,000,000; one more is answered 503.
        ///
        /// nil, the default, for no limit.
        package var maxRequests: Int?
        /// Bytes of memory, of which nine tenths may be in use before the node takes fewer connections; at least 16 MiB.
        ///
        /// nil (`auto`), the default: what the machine has, or the process's control group.
        package var maxMemory: Int?
    }

    /// The `drain` section: how long the steps of an orderly shutdown take.
    package struct Drain: Sendable, Equatable {
        /// How long the node goes on accepting after it became unready, so that the front notices; 0 to 24 h.
        ///
        /// Default 5 s: two probes of a front that asks every 2 s, and a little.
        package var notice: Duration
        /// How long exchanges in flight may take to end after that; 0 to 24 h.
        ///
        /// Default 30 s: as long as a backend may take to answer.
        package var deadline: Duration
    }

    package struct Log: Sendable, Equatable {
        /// Least severe level written: trace, debug, info, notice, warning, error or critical; default info.
        package var level: Level
        /// Where access log lines go; default nowhere, since they cost a write a request.
        package var access: AccessDestination
        /// What these lines look like; default JSON.
        package var accessFormat = AccessFormat.json
        /// Whether URLs in these lines are without the values of parameters that are as good as a password; default true.
        package var redactsAccess = true
        /// Where the node's own messages go besides standard error; default nowhere else.
        package var syslog: Syslog?
        /// The most bytes of a line of the access log and of a message for syslog, 1 KiB to 1 MiB.
        ///
        /// nil, the default, for what most readers take.
        package var messageMax: Int?

        /// A log level, by swift-log's names.
        package enum Level: String, Sendable, CaseIterable {
            case trace, debug, info, notice, warning, error, critical
        }

        package enum AccessDestination: Sendable, Equatable {
            case off
            case stdout
            case file(String)
            case syslog(Syslog)
        }

        /// The form of a line of the access log.
        package enum AccessFormat: Sendable, Equatable {
            /// An object with all that is known.
            case json
            /// A text with values of the request and of its answer.
            case template(Template)
        }
    }
}

/// An address that something listens on or connects to.
package enum Endpoint: Sendable, Hashable {
    /// A literal IPv4 or IPv6 address (without brackets) and a port, 0 to 65535; 0 lets the kernel choose.
    case ip(String, port: Int)
    /// A host name, resolved when the node starts; only for backends and for members to join.
    case host(String, port: Int)
    /// The absolute path of a Unix domain socket, written `unix:/path`.
    case unix(String)
}

/// Where a configuration value stands in its file; line and column count from 1.
package struct SourceLocation: Sendable, Hashable {
    /// Line, from 1.
    package var line: Int
    /// Column, from 1.
    package var column: Int
    /// Which of the files it is in: 0 for the first, others in the order in which they were included.
    package var source = 0
}
