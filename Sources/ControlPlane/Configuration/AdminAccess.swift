package import Base

extension Configuration {
    /// The admin API's access control settings and additional listening addresses.
    package struct AdminAccess: Sendable, Equatable {
        /// Addresses on which the API listens besides ``Configuration/adminAddress``; at most seven, by default none.
        package var additionalListenAddresses: [Endpoint]
        /// Host names that browsers may use for the API besides addresses and `localhost`, in lower case.
        package var allowedHostNames: [String]
        /// The absolute path of the file of tokens required from TCP clients; nil, the default, requires none.
        package var tokenFile: String?
        /// Which admin addresses accept state-changing commands; all by default.
        package var commandPolicy: CommandPolicy
        /// Whether anyone who reaches a TCP port may drain, set weights and reload, because `commands: all` is set.
        package var opensBasicCommands: Bool

        /// Which of the admin API's listening addresses accept state-changing commands.
        package enum CommandPolicy: String, Sendable, CaseIterable {
            case all
            /// Admin commands are accepted only over Unix sockets.
            case socket
        }

        /// Creates admin API access settings.
        package init(
            additionalListenAddresses: [Endpoint] = [],
            allowedHostNames: [String] = [],
            tokenFile: String? = nil,
            commandPolicy: CommandPolicy = .all,
            opensBasicCommands: Bool = false
        ) {
            self.additionalListenAddresses = additionalListenAddresses
            self.allowedHostNames = allowedHostNames
            self.tokenFile = tokenFile
            self.commandPolicy = commandPolicy
            self.opensBasicCommands = opensBasicCommands
        }
    }
}

extension Configuration {
    /// The highest instance number whose admin and metrics ports, which increase by one per instance, do not exceed 65535.
    ///
    /// Nil if neither uses a fixed TCP port.
    package var maxInstanceNumberWithValidPorts: Int? {
        ([adminAddress, metricsAddress].compactMap { $0 } + adminAccess.additionalListenAddresses).compactMap {
            endpoint in
            if case .ip(_, let port) = endpoint, port > 0 { 65_536 - port } else { nil }
        }.min()
    }
}
