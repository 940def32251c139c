/// The address of a syslog server, and the settings of messages for it.
package struct SyslogServer: Sendable, Equatable {
    package enum Address: Sendable, Equatable {
        /// A Unix socket of this host, which expects the older format of RFC 3164.
        case unix(String)
        /// A host and a port, over UDP.
        case udp(String, port: Int)
        /// A host and a port, over TCP.
        case tcp(String, port: Int)
    }

    package var address: Address
    package var facility: Int
    /// The program name in each message.
    package var tag: String

    /// Creates the settings for a syslog server.
    ///
    /// `facility` is the numeric syslog facility.
    package init(_ address: Address, facility: Int, tag: String) {
        self.address = address
        self.facility = facility
        self.tag = tag
    }
}
