import ApusConfiguration
import Base

/// Detects port conflicts between the instances on one host.
///
/// The cluster, admin and metrics ports increase by one per instance; all others are fixed.
struct InstancePortConflictChecker {
    private struct PortBinding {
        var key: String
        var endpoint: Endpoint
        /// The configuration value that sets the address; nil for a default address.
        var field: ConfigurationValue?
        /// Whether the port increases with the instance number.
        var isOffsetPerInstance = false
        /// Whether instances can share the port, as with systemd sockets and UDP.
        var isSharedByInstances = false
        var isSystemdSocket = false
        /// Whether the port is bound for UDP rather than TCP.
        var isUDP = false
        var usesTCPAndUDP = false

        func overlaps(_ other: Self) -> Bool {
            (self.isUDP == other.isUDP || self.usesTCPAndUDP || other.usesTCPAndUDP)
                && self.endpoint.hasBindAddressOverlapping(other.endpoint)
        }

        /// The fixed port number; nil for a Unix socket or port 0.
        var port: Int? { if case .ip(_, let port) = self.endpoint, port > 0 { port } else { nil } }
        var isUnixSocket: Bool { if case .unix = self.endpoint { true } else { false } }
    }

    private let host: LocalMachineInfo
    private let configurationRoot: ConfigurationValue
    private var bindings: [PortBinding] = []

    init(
        _ section: ConfigurationSection,
        listeners: [(listener: Listener, field: ConfigurationValue)],
        health: Configuration.Health?,
        adminAddresses: [(endpoint: Endpoint, field: ConfigurationValue)],
        cluster: Endpoint?,
        host: LocalMachineInfo
    ) {
        self.host = host
        self.configurationRoot = section.field
        for (listener, field) in listeners {
            self.addBinding(
                systemdSocket: listener.systemdSocketName,
                address: listener.address,
                isUDP: listener.udpSessionLimits != nil,
                usesTCPAndUDP: listener.isHTTP3Enabled,
                definedAt: field
            )
        }
        if let health, let field = section.field("health") {
            self.addBinding(
                systemdSocket: health.systemdSocketName,
                address: health.address,
                isUDP: false,
                definedAt: field
            )
        }
        if section.field("admin") == nil {
            self.bindings.append(
                PortBinding(
                    key: "admin.address",
                    endpoint: Configuration.defaultAdminAddress,
                    isOffsetPerInstance: true
                )
            )
        }
        for (endpoint, field) in adminAddresses {
            self.bindings.append(
                PortBinding(key: field.keyPath, endpoint: endpoint, field: field, isOffsetPerInstance: true)
            )
        }
        if let cluster {
            let field =
                AddressConflictChecker.configuredValue("address", of: section.field("cluster"))
                ?? section.field("cluster")
            let binding = PortBinding(
                key: "cluster.address",
                endpoint: cluster,
                field: field,
                isOffsetPerInstance: true,
                usesTCPAndUDP: true
            )
            self.bindings.append(binding)
        }
    }

    /// Reports each address that two instances would both bind.
    func reportConflicts() {
        for binding in self.bindings {
            if binding.isOffsetPerInstance { self.checkPerInstancePort(binding) } else { self.checkFixedPort(binding) }
            self.checkBindable(binding)
        }
        if self.host.instanceCount == 1, self.host.mayGetSecondInstance { self.checkSecondAdminPort() }
    }

    /// Warns if a second instance would get the health port as its admin port, as with the usual 9901 and 9902.
    private func checkSecondAdminPort() {
        for admin in self.bindings where admin.key.hasPrefix("admin.") {
            guard let port = admin.port,
                let health = self.bindings.first(where: {
                    $0.key.hasPrefix("health.") && $0.port == port + 1 && $0.overlaps(admin)
                })
            else { continue }
            (admin.field ?? health.field)?.reportWarning(
                "a second instance would have port \(port + 1) for \(admin.key), which \(health.key) uses; "
                    + "set admin.address to unix:/run/apus/admin.sock, or choose another port"
            )
        }
    }

    /// Reports an address that cannot be bound, for example because another program uses it.
    private func checkBindable(_ binding: PortBinding) {
        if case .unix(let path) = binding.endpoint, !binding.isSystemdSocket { binding.field?.warnIfNotWritable(path) }
        guard case .ip(let host, let first) = binding.endpoint, first > 0 else { return }
        let uses: [LocalMachineInfo.AddressUse] =
            binding.isSystemdSocket
            ? [.systemd] : binding.usesTCPAndUDP ? [.tcp, .udp] : binding.isUDP ? [.udp] : [.tcp]
        for port in first..<first + (binding.isOffsetPerInstance ? self.host.instanceCount : 1) where port <= 65_535 {
            let address = Endpoint.ip(host, port: port)
            guard let problem = uses.lazy.compactMap({ self.host.checkAddressBindable(address, $0) }).first else {
                continue
            }
            let field = binding.field ?? self.configurationRoot
            let message = "\(binding.field == nil ? "\(binding.key) is " : "")\(address.text): \(problem.message)"
            return problem.isWarning ? field.reportWarning(message) : field.reportError(message)
        }
    }

    private func checkFixedPort(_ binding: PortBinding) {
        guard self.host.instanceCount > 1, !binding.isSharedByInstances, binding.port != nil || binding.isUnixSocket
        else {
            return
        }
        self.report(
            "instances 1 to \(self.host.instanceCount) would all listen on \(binding.endpoint.text), but only one can bind it; let "
                + "systemd hold it: /usr/libexec/apus/hold-port NAME \(binding.endpoint.text)",
            at: binding.field
        )
    }

    private func checkPerInstancePort(_ binding: PortBinding) {
        guard let first = binding.port else { return }
        for other in self.bindings where other.overlaps(binding) {
            guard let port = other.port else { continue }
            let instance = port - first + 1
            // Check instance 1 only against systemd sockets, since ``AddressConflictChecker`` already reports its other port conflicts.
            guard (other.isSharedByInstances && !other.isUDP ? 1 : 2)...max(2, self.host.instanceCount) ~= instance,
                instance <= self.host.instanceCount
            else { continue }
            self.report(
                "instance \(instance) would have port \(port) for \(binding.key), which \(other.key) uses; leave "
                    + "\(self.host.instanceCount) consecutive ports free for \(binding.key)",
                at: binding.field ?? other.field
            )
        }
        let last = first + self.host.instanceCount - 1
        guard last > 65_535 else { return }
        self.report(
            "instance \(self.host.instanceCount) would have port \(last), which exceeds 65535; choose a lower port",
            at: binding.field
        )
    }

    private func report(_ message: String, at field: ConfigurationValue?) {
        if self.host.isInstanceCountDetected { field?.reportWarning(message) } else { field?.reportError(message) }
    }

    private mutating func addBinding(
        systemdSocket socket: String?,
        address: Endpoint?,
        isUDP: Bool,
        usesTCPAndUDP: Bool = false,
        definedAt field: ConfigurationValue
    ) {
        // Use the configured `address` if this host has no systemd socket with that name.
        let held = socket.flatMap {
            self.host.isInstanceCountDetected && self.host.systemdAddressesBySocketName[$0] == nil ? nil : $0
        }
        guard let socket = held ?? (isUDP ? nil : self.host.systemdSocketName(at: address)) else {
            guard let address, let written = AddressConflictChecker.configuredValue("address", of: field) else {
                return
            }
            self.bindings.append(
                PortBinding(
                    key: written.keyPath,
                    endpoint: address,
                    field: written,
                    isSharedByInstances: isUDP,
                    isUDP: isUDP,
                    usesTCPAndUDP: usesTCPAndUDP
                )
            )
            return
        }
        // Check the systemd socket's addresses for conflicts between instances. The fallback `address` needs no check:
        // it is bound only without systemd, when a single instance runs.
        let key =
            AddressConflictChecker.configuredValue("socket", of: field)
            ?? AddressConflictChecker.configuredValue("address", of: field)
        guard !isUDP, let written = key else { return }
        for endpoint in self.host.systemdAddressesBySocketName[socket] ?? []
        where held != nil || address?.isEquivalent(to: endpoint) == true {
            self.bindings.append(
                PortBinding(
                    key: written.keyPath,
                    endpoint: endpoint,
                    field: written,
                    isSharedByInstances: true,
                    isSystemdSocket: true
                )
            )
        }
    }
}
