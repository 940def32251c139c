/// Information about the host, which several Apus instances may share.
package struct HostInfo: Sendable {
    /// The highest instance number; 1 for a single instance.
    package var instances: Int
    /// Whether the instance count was detected rather than given, which makes port conflicts warnings.
    package var isDetected: Bool
    /// Where systemd listens for the instances, by `FileDescriptorName=`.
    package var sockets: [String: [Endpoint]]
    /// The names of systemd's UDP sockets; nil if unknown.
    package var datagramSockets: Set<String>?
    /// Directories that the service cannot access, regardless of file permissions.
    package var inaccessibleDirectories: [String] = []
    /// Returns why an address cannot be bound, or nil if it can.
    package var bindProblem: @Sendable (_ address: Endpoint, _ use: AddressUse) -> FileProblem?

    package enum AddressUse: Sendable {
        case tcp
        case udp
        /// A socket that systemd binds and passes in.
        case systemd
    }

    /// The defaults describe an unknown host with one instance.
    package init(
        instances: Int = 1,
        isDetected: Bool = false,
        sockets: [String: [Endpoint]] = [:],
        bindProblem: @escaping @Sendable (_ address: Endpoint, _ use: AddressUse) -> FileProblem? = { _, _ in nil }
    ) {
        self.instances = instances
        self.isDetected = isDetected
        self.sockets = sockets
        self.bindProblem = bindProblem
    }
}
