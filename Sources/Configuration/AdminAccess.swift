import Base

extension Configuration {
    /// Access control for the admin API: the `admin` section except for its first address.
    package struct AdminAccess: Sendable, Equatable {
        /// Addresses on which the API listens besides ``Configuration/admin``; at most seven, by default none.
        package var otherAddresses: [Endpoint]
        /// Host names that browsers may use for the API besides addresses and `localhost`, in lower case.
        package var hosts: [String]
        /// The absolute path of the file of tokens required from TCP clients; nil, the default, requires none.
        package var tokenFile: String?
        /// Which addresses accept commands; all by default.
        package var commands: CommandPolicy

        /// Which admin addresses accept commands.
        package enum CommandPolicy: String, Sendable, CaseIterable {
            case all
            /// Unix sockets only.
            case socket
        }

        /// Access is unrestricted by default.
        package init(
            otherAddresses: [Endpoint] = [],
            hosts: [String] = [],
            tokenFile: String? = nil,
            commands: CommandPolicy = .all
        ) {
            self.otherAddresses = otherAddresses
            self.hosts = hosts
            self.tokenFile = tokenFile
            self.commands = commands
        }
    }
}

extension Configuration {
    /// The highest instance number for which the admin and metrics ports are valid; nil when neither port depends on the
    /// instance.
    package var maxAdminInstance: Int? {
        ([admin, metrics].compactMap { $0 } + adminAccess.otherAddresses).compactMap { endpoint in
            if case .ip(_, let port) = endpoint, port > 0 { 65_536 - port } else { nil }
        }.min()
    }
}

extension Endpoint {
    /// Whether the endpoint is reachable only from this host.
    package var isLocalOnly: Bool {
        switch self {
        case .unix: true
        case .host(let name, _): name.lowercased() == "localhost"
        case .ip(let text, _): ScopedAddress(text)?.address.isLoopback == true
        }
    }
}
