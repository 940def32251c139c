import Base

/// Detects conflicts between a node's listening addresses and systemd sockets.
struct AddressConflictChecker {
    /// TCP and UDP have separate port spaces.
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
        case one(ScopedAddress)

        init(_ endpoint: Endpoint?) {
            guard case .ip(let host, _)? = endpoint, let address = ScopedAddress(host) else {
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

    private struct AddressClaim {
        var owner: String
        var resources: [BoundResource]
        var scope: BindScope
        /// The configured value; nil for a default address.
        var field: ConfigurationValue?
        /// Whether the address is bound only if systemd passes no socket; it then conflicts only with an identical
        /// address.
        var isSystemdFallback = false
        /// Whether the owner is a UDP listener; two may share a port, and the kernel prefers the more specific address.
        var allowsPortSharing = false
        /// The advice shown on a conflict.
        var remedy = "choose another address or port"

        func overlaps(_ other: Self) -> Bool {
            let isNarrow =
                self.isSystemdFallback || other.isSystemdFallback || self.allowsPortSharing && other.allowsPortSharing
            return isNarrow ? self.scope == other.scope : self.scope.overlaps(other.scope)
        }
    }

    /// All addresses to bind, with defaults first so that a conflict is reported at an address in the file.
    private var claims: [AddressClaim] = []

    init(
        _ section: Section,
        listeners: [(listener: Listener, field: ConfigurationValue)],
        health: Configuration.Health?,
        adminAddresses: [(endpoint: Endpoint, field: ConfigurationValue)],
        cluster: Endpoint?
    ) {
        if section.field("admin") == nil { self.add(defaultOf: "admin.address", Configuration.adminDefault, [.tcp]) }
        if let field = section.field("cluster"), let cluster, Self.entry("address", of: field) == nil {
            self.add(defaultOf: "cluster.address", cluster, [.tcp, .udp])
        }
        for (listener, field) in listeners {
            let transport: Transport = listener.sessions == nil ? .tcp : .udp
            self.add(listener.socket, transport, of: field)
            if listener.http3 { self.add(listener.socket, .udp, of: field) }
            let isSystemdFallback = listener.socket != nil
            let transports = listener.http3 ? [.tcp, .udp] : [transport]
            self.add(
                listener.address,
                transports,
                of: field,
                isSystemdFallback: isSystemdFallback,
                allowsPortSharing: transport == .udp
            )
        }
        self.add(health?.socket, .tcp, of: section.field("health"))
        self.add(health?.address, [.tcp], of: section.field("health"), isSystemdFallback: health?.socket != nil)
        for (endpoint, field) in adminAddresses {
            let resources = [BoundResource(endpoint, .tcp)].compactMap { $0 }
            self.claims.append(
                AddressClaim(owner: field.path, resources: resources, scope: BindScope(endpoint), field: field)
            )
        }
        // Gossip takes the port for UDP and for TCP.
        self.add(cluster, [.tcp, .udp], of: section.field("cluster"))
    }

    /// Reports every listening address or socket that conflicts with an earlier one.
    func check() {
        var taken: [BoundResource: [AddressClaim]] = [:]
        for claim in self.claims {
            let conflict = claim.resources.lazy.compactMap { taken[$0]?.first { $0.overlaps(claim) } }.first
            if let conflict, let field = claim.field {
                field.fail("\(field.value.displayText) is taken by \(conflict.owner); \(claim.remedy)")
            } else {
                for resource in claim.resources { taken[resource, default: []].append(claim) }
            }
        }
    }

    private static func entry(_ key: String, of field: ConfigurationValue) -> ConfigurationTree.Entry? {
        guard case .mapping(let entries) = field.value else { return nil }
        return entries.first { $0.key == key }
    }

    /// The value of a key, for reporting an error at it.
    static func configuredValue(_ key: String, of field: ConfigurationValue?) -> ConfigurationValue? {
        guard let field, let entry = Self.entry(key, of: field) else { return nil }
        return ConfigurationValue(
            value: entry.tree.value,
            location: entry.tree.location,
            path: DiagnosticText.keyPath(field.path, key: key),
            report: field.report
        )
    }

    private mutating func add(defaultOf path: String, _ endpoint: Endpoint, _ transports: [Transport]) {
        let resources = transports.compactMap { BoundResource(endpoint, $0) }
        self.claims.append(
            AddressClaim(owner: "the default of \(path)", resources: resources, scope: BindScope(endpoint))
        )
    }

    private mutating func add(
        _ endpoint: Endpoint?,
        _ transports: [Transport],
        of field: ConfigurationValue?,
        isSystemdFallback: Bool = false,
        allowsPortSharing: Bool = false
    ) {
        guard let endpoint, let written = Self.configuredValue("address", of: field) else { return }
        let resources = transports.compactMap { BoundResource(endpoint, $0) }
        var claim = AddressClaim(owner: written.path, resources: resources, scope: BindScope(endpoint), field: written)
        (claim.isSystemdFallback, claim.allowsPortSharing) = (isSystemdFallback, allowsPortSharing)
        self.claims.append(claim)
    }

    private mutating func add(_ socket: String?, _ transport: Transport, of field: ConfigurationValue?) {
        guard let socket, let written = Self.configuredValue("socket", of: field) else { return }
        self.claims.append(
            AddressClaim(
                owner: written.path,
                resources: [BoundResource(socket: socket, transport)],
                scope: .all,
                field: written,
                remedy: "each needs a socket unit of its own, with another FileDescriptorName="
            )
        )
    }
}
