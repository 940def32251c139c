package import Base

extension Configuration {
    /// A syslog server that logs go to.
    package struct Syslog: Sendable, Hashable {
        /// The syslog server's address; defaults to the local `/dev/log`.
        package var address: Endpoint
        /// The protocol used to reach a syslog server that has an IP address; default UDP.
        package var transport = Transport.udp
        /// The syslog facility; default `local0`.
        package var facility = Facility.local0
        /// The program name (APP-NAME) in each syslog message.
        package var tag = "apus"

        package init(address: Endpoint = .unix("/dev/log")) {
            self.address = address
        }

        /// How messages get to a syslog server over IP.
        package enum Transport: String, Sendable, CaseIterable {
            /// Sends each message as one UDP datagram.
            case udp
            /// Sends all messages over one TCP connection, with octet-counting framing.
            case tcp
        }

        /// The syslog facilities available to programs.
        package enum Facility: String, Sendable, CaseIterable {
            case user, daemon, local0, local1, local2, local3, local4, local5, local6, local7

            /// The numeric facility code (RFC 5424 section 6.2.1).
            package var code: Int {
                switch self {
                case .user: 1
                case .daemon: 3
                case .local0: 16
                case .local1: 17
                case .local2: 18
                case .local3: 19
                case .local4: 20
                case .local5: 21
                case .local6: 22
                case .local7: 23
                }
            }
        }
    }
}
