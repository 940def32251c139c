/// What is known of the host that several instances of a node share.
package struct SharedHost: Sendable {
    /// The highest number of an instance; 1 when there are no others.
    package var instances: Int
    /// Whether the number of instances was detected, not given by the caller, so that a port that they would share is only warned
    /// of.
    package var isFound: Bool
    /// Where systemd listens for the instances, by `FileDescriptorName=`.
    package var sockets: [String: [Endpoint]]
    /// The names under which it holds ports of UDP; nil where that is not known.
    package var datagramSockets: Set<String>?
    /// Folders that the service does not see, whatever the rights of their files are.
    package var hiddenFolders: [String] = []
    /// Gives what keeps an address from being used; nil when nothing does.
    package var obstacle: @Sendable (_ address: Endpoint, _ use: AddressUse) -> FileProblem?

    package enum AddressUse: Sendable {
        case tcp
        case udp
        /// systemd listens there, and passes the socket on.
        case systemd
    }

    /// A host; without arguments one of which nothing is known.
    package init(
        instances: Int = 1,
        isFound: Bool = false,
        sockets: [String: [Endpoint]] = [:],
        obstacle: @escaping @Sendable (_ address: Endpoint, _ use: AddressUse) -> FileProblem? = { _, _ in nil }
    ) {
        self.instances = instances
        self.isFound = isFound
        self.sockets = sockets
        self.obstacle = obstacle
    }
}
