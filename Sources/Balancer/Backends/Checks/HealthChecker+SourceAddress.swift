import ApusConfiguration
import EventLoops
import Glibc
import NIOCore

extension HealthChecker {
    /// Whether this host has a source address for reaching `address`.
    ///
    /// A host without IPv6 gets EADDRNOTAVAIL for IPv6 destinations, the same error as for port exhaustion.
    static func hasSourceAddress(for address: SocketAddress) -> Bool {
        let kind = CInt(SOCK_DGRAM.rawValue) | CInt(SOCK_CLOEXEC.rawValue)
        let probe = socket(CInt(address.protocol.rawValue), kind, 0)
        guard probe >= 0 else { return true }
        defer { close(probe) }
        // Connecting a UDP socket sends nothing.
        return address.withSockAddr { Glibc.connect(probe, $0, socklen_t($1)) } == 0
    }

}
