import ApusConfiguration
package import Base

extension Endpoint {
    /// Whether sockets bound to the two IP addresses would conflict if they had the same port.
    package func hasBindAddressOverlapping(_ other: Endpoint) -> Bool {
        AddressConflictChecker.BindScope(self).overlaps(AddressConflictChecker.BindScope(other))
    }
}

/// Detects conflicts between a node's listening addresses and systemd sockets.
struct AddressConflictChecker {
    /// The transport of a bound port, since TCP and UDP have separate port spaces.
    private enum Transport: Hashable { case tcp, udp }

    /// A port, Unix socket path or systemd socket.
    private struct BoundResource: Hashable {
        private enum Identifier: Hashable {
            case port(Int)
            case path(String)
            case socket(String)
        }

        private let identifier: Identifier
        private let transport: Transport

        /// Creates the resource that an endpoint binds; nil for port 0, which cannot conflict.
        init?(_ endpoint: Endpoint, _ transport: Transport) {
            switch endpoint {
            case .ip(_, port: 0): return nil
            case .ip(_, let port), .host(_, let port): self.identifier = .port(port)
            case .unix(let path): self.identifier = .path(path)
            }
            self.transport = transport
        }

        init(socket: String, _ transport: Transport) {
            self.identifier = .socket(socket)
            self.transport = transport
        }
    }

    /// The local addresses that a port is bound on.
    enum BindScope: Equatable {
        /// The dual-stack wildcard address `[::]`, which also accepts IPv4.
        case all
        /// The IPv4 wildcard address `0.0.0.0`.
        case allIPv4
        case one(ScopedIPAddress)

        init(_ endpoint: Endpoint?) {
            guard case .ip(let host, _)? = endpoint, let address = ScopedIPAddress(host) else {
                self = .all
                return
            }
            let isWildcard = address.address.isWildcard
            self = isWildcard ? (address.isIPv6 ? .all : .allIPv4) : .one(address)
        }

        func overlaps(_ other: Self) -> Bool {
            switch (self, other) {
            case (.all, _), (_, .all), (.allIPv4, .allIPv4): true
            case (.allIPv4, .one(let address)), (.one(let address), .allIPv4): !address.isIPv6
            case (.one(let one), .one(let other)): one == other
            }
        }
    }

    private struct AddressBinding {
        var owner: String
        var resources: [BoundResource]
        var scope: BindScope
        /// The configuration value that sets the address; nil for a default address.
        var field: ConfigurationValue?
        /// Whether the address is a fallback that is bound only if systemd passes no socket.
        ///
        /// A fallback conflicts only with an identical address, not with an overlapping wildcard address.
        var isSystemdFallback = false
        /// Whether a UDP listener binds this address; two may share a port, and the kernel prefers the more specific address.
        var allowsPortSharing = false
        /// The advice in the error message when this address conflicts with another.
        var remedy = "choose another address or port"

        func overlaps(_ other: Self) -> Bool {
            let isNarrow =
                self.isSystemdFallback || other.isSystemdFallback || self.allowsPortSharing && other.allowsPortSharing
            return isNarrow ? self.scope == other.scope : self.scope.overlaps(other.scope)
        }
    }

    /// All addresses that the node binds.
    ///
    /// Default addresses come first, since a conflict is reported at the later address, which needs a location in the
    /// file.
    private var bindings: [AddressBinding] = []

    init(
        _ section: ConfigurationSection,
        listeners: [(listener: Listener, field: ConfigurationValue)],
        health: Configuration.Health?,
        adminAddresses: [(endpoint: Endpoint, field: ConfigurationValue)],
        cluster: Endpoint?
    ) {
        if section.field("admin") == nil {
            self.addDefaultBinding(forKeyPath: "admin.address", Configuration.defaultAdminAddress, [.tcp])
        }
        if let field = section.field("cluster"), let cluster, Self.entry("address", of: field) == nil {
            self.addDefaultBinding(forKeyPath: "cluster.address", cluster, [.tcp, .udp])
        }
        for (listener, field) in listeners {
            let transport: Transport = listener.udpSessionLimits == nil ? .tcp : .udp
            self.addSystemdSocket(named: listener.systemdSocketName, transport, definedAt: field)
            if listener.isHTTP3Enabled {
                self.addSystemdSocket(named: listener.systemdSocketName, .udp, definedAt: field)
            }
            let isSystemdFallback = listener.systemdSocketName != nil
            let transports = listener.isHTTP3Enabled ? [.tcp, .udp] : [transport]
            self.addBinding(
                listener.address,
                transports,
                definedAt: field,
                isSystemdFallback: isSystemdFallback,
                allowsPortSharing: transport == .udp
            )
        }
        self.addSystemdSocket(named: health?.systemdSocketName, .tcp, definedAt: section.field("health"))
        self.addBinding(
            health?.address,
            [.tcp],
            definedAt: section.field("health"),
            isSystemdFallback: health?.systemdSocketName != nil
        )
        for (endpoint, field) in adminAddresses {
            let resources = [BoundResource(endpoint, .tcp)].compactMap { $0 }
            self.bindings.append(
                AddressBinding(owner: field.keyPath, resources: resources, scope: BindScope(endpoint), field: field)
            )
        }
        // Gossip binds its port for both UDP and TCP.
        self.addBinding(cluster, [.tcp, .udp], definedAt: section.field("cluster"))
    }

    /// Reports every listening address or socket that conflicts with an earlier one.
    func reportConflicts() {
        var taken: [BoundResource: [AddressBinding]] = [:]
        for binding in self.bindings {
            let conflict = binding.resources.lazy.compactMap { taken[$0]?.first { $0.overlaps(binding) } }.first
            if let conflict, let field = binding.field {
                field.reportError("\(field.value.displayText) is taken by \(conflict.owner); \(binding.remedy)")
            } else {
                for resource in binding.resources { taken[resource, default: []].append(binding) }
            }
        }
    }

    private static func entry(_ key: String, of field: ConfigurationValue) -> ConfigurationTree.Entry? {
        guard case .mapping(let entries) = field.value else { return nil }
        return entries.first { $0.key == key }
    }

    /// Returns the value of `key` in the mapping `field`, with its source location for error messages.
    static func configuredValue(_ key: String, of field: ConfigurationValue?) -> ConfigurationValue? {
        guard let field, let entry = Self.entry(key, of: field) else { return nil }
        return ConfigurationValue(
            value: entry.tree.value,
            location: entry.tree.location,
            keyPath: DiagnosticFormatter.keyPath(field.keyPath, appending: key),
            report: field.report
        )
    }

    private mutating func addDefaultBinding(forKeyPath path: String, _ endpoint: Endpoint, _ transports: [Transport]) {
        let resources = transports.compactMap { BoundResource(endpoint, $0) }
        self.bindings.append(
            AddressBinding(owner: "the default of \(path)", resources: resources, scope: BindScope(endpoint))
        )
    }

    private mutating func addBinding(
        _ endpoint: Endpoint?,
        _ transports: [Transport],
        definedAt field: ConfigurationValue?,
        isSystemdFallback: Bool = false,
        allowsPortSharing: Bool = false
    ) {
        guard let endpoint, let written = Self.configuredValue("address", of: field) else { return }
        let resources = transports.compactMap { BoundResource(endpoint, $0) }
        var binding = AddressBinding(
            owner: written.keyPath,
            resources: resources,
            scope: BindScope(endpoint),
            field: written
        )
        (binding.isSystemdFallback, binding.allowsPortSharing) = (isSystemdFallback, allowsPortSharing)
        self.bindings.append(binding)
    }

    private mutating func addSystemdSocket(
        named socket: String?,
        _ transport: Transport,
        definedAt field: ConfigurationValue?
    ) {
        guard let socket, let written = Self.configuredValue("socket", of: field) else { return }
        self.bindings.append(
            AddressBinding(
                owner: written.keyPath,
                resources: [BoundResource(socket: socket, transport)],
                scope: .all,
                field: written,
                remedy: "each needs a separate socket unit with a unique FileDescriptorName="
            )
        )
    }
}
