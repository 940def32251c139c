/// The metadata that a member announces about itself, replicated with its member record.
package struct MemberMetadata: Sendable, Hashable {
    /// The host name, at most 255 bytes, shared by all instances on the host.
    package var host: String
    /// The 1-based instance number on the host, or 0 if the node was started without one.
    package var instance: UInt16
    /// The zone, at most 255 bytes, or empty if none is configured.
    package var zone: String
    /// The software version, at most 64 bytes.
    package var version: String
    /// Whether the node should receive traffic.
    package var isReady: Bool
    /// Whether the node is draining, in which case it runs no health checks and gets no share of new work.
    package var isDraining: Bool
    /// The hash of the member's configuration, or nil until it announces one.
    package var configurationDigest: UInt64?

    package init(
        host: String,
        instance: UInt16 = 0,
        zone: String = "",
        version: String = "",
        isReady: Bool = false,
        isDraining: Bool = false
    ) {
        self.host = host
        self.instance = instance
        self.zone = zone
        self.version = version
        self.isReady = isReady
        self.isDraining = isDraining
    }
}
