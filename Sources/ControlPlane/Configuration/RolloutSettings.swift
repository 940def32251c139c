extension Configuration {
    /// The `rollout` section: the host receives part of its configuration from the cluster.
    package struct Rollouts: Sendable, Equatable {
        /// The only local directories whose files a rolled-out configuration may reference.
        package var allowedDirectories: [String] = ["/etc/apus/shared"]
        /// The file of tokens that authorize rollouts over TCP; nil, the default, allows only Unix sockets.
        package var tokenFile: String?

        package init() {}
    }
}
