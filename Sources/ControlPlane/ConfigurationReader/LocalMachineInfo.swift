package import ApusConfiguration
package import Base

/// Information about the host, which several Apus instances may share.
package struct LocalMachineInfo: Sendable {
    /// The number of Apus instances on the host, which is also the highest instance number.
    package var instanceCount: Int
    /// Whether the number of Apus instances was auto-detected, in which case port conflicts are warnings, not errors.
    package var isInstanceCountDetected: Bool
    /// Whether to warn about an admin port that a second instance could not use, although there is only one.
    package var mayGetSecondInstance: Bool = false
    /// The listening addresses of each systemd socket unit, keyed by `FileDescriptorName=`.
    package var systemdAddressesBySocketName: [String: [Endpoint]]
    /// The names of systemd's UDP sockets; nil if unknown.
    package var systemdUDPSocketNames: Set<String>?
    /// Directories that the service cannot access, regardless of file permissions.
    package var inaccessibleDirectories: [String] = []
    /// Whether the host is being upgraded from the previous release, which fills ``Configuration/upgradeSteps``.
    package var isUpgrading: Bool = false
    /// False if the caller settles the conflicts between routes itself, as an import does.
    package var checksRouteConflicts: Bool = true
    /// Whether a problem with a route's page, password file, key set or directory is only a warning, since it affects no other route.
    package var toleratesRouteFiles: Bool = false
    /// Returns why the node cannot create files in a directory, or nil if it can.
    package var checkDirectoryWritable: @Sendable (_ path: String) -> String? = { _ in nil }
    /// Returns why the node cannot write a log file or create a Unix socket at a path, or nil if it can.
    package var checkPathWritable: @Sendable (_ path: String) -> String? = { _ in nil }
    /// Returns whether a log's path has a symbolic link that the node would not follow.
    package var hasUntrustedLink: @Sendable (_ path: String) -> Bool = { _ in false }
    /// Returns whether a Unix socket's permissions keep the node from connecting to it.
    package var isSocketForbidden: @Sendable (_ path: String) -> Bool = { _ in false }
    /// Returns why `cluster.interface` and `cluster.network` select no address of this host, or nil if they select one.
    package var checkGossipAddress: @Sendable (Configuration.Cluster) -> String? = { _ in nil }
    /// Returns why an address cannot be bound, or nil if it can.
    package var checkAddressBindable: @Sendable (_ address: Endpoint, _ use: AddressUse) -> ReferencedFileDiagnostic?

    package enum AddressUse: Sendable {
        case tcp
        case udp
        /// A socket that systemd binds and passes in.
        case systemd
    }

    /// Creates host information; the defaults describe an unknown host with one Apus instance.
    package init(
        instanceCount: Int = 1,
        isInstanceCountDetected: Bool = false,
        systemdAddressesBySocketName: [String: [Endpoint]] = [:],
        checkAddressBindable:
            @escaping @Sendable (_ address: Endpoint, _ use: AddressUse) -> ReferencedFileDiagnostic? = { _, _ in nil }
    ) {
        self.instanceCount = instanceCount
        self.isInstanceCountDetected = isInstanceCountDetected
        self.systemdAddressesBySocketName = systemdAddressesBySocketName
        self.checkAddressBindable = checkAddressBindable
    }

    /// Returns the name of the systemd socket unit whose listening addresses include this one; nil if there is none.
    package func systemdSocketName(at address: Endpoint?) -> String? {
        guard let address else { return nil }
        return self.systemdAddressesBySocketName.filter { $0.value.contains { $0.isEquivalent(to: address) } }.keys
            .min()
    }
}
