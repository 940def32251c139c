import ApusConfiguration
import Base
import Glibc

/// Connects to a host to find out whether it is reachable over IPv4, or else over IPv6.
enum AddressFamilyProbe {
    /// The shortest and the longest time between two probes; a failed connection to a backend causes the next one earlier.
    static let interval = Duration.seconds(1)...Duration.seconds(3_600)
    /// The timeout for all addresses of one family.
    private static let timeout = Duration.seconds(1)
    /// The maximum number of addresses of one family that are tried.
    private static let maxAddressesPerFamily = 8

    /// The family that accepts connections on the host's port, preferring IPv4.
    static func probe(_ endpoint: Endpoint, _ addresses: [ScopedAddress]) async -> DiscoveryResult<AddressFamily> {
        guard case .host(_, let port) = endpoint else { return .failed(reason: "not a hostname") }
        let found = await BlockingWorkThread.value { () -> AddressFamily? in
            if anyAcceptsConnections(addresses.filter { !$0.isIPv6 }, port: port) { return .ipv4 }
            return anyAcceptsConnections(addresses.filter(\.isIPv6), port: port) ? .ipv6 : nil
        }
        return switch found ?? nil {
        // A short lifetime, so that all nodes return to IPv4 as soon as it works, and have the same backends.
        case .ipv6: .found([.ipv6], lifetime: .seconds(10))
        case .ipv4: .found([.ipv4], lifetime: interval.upperBound)
        case nil: .failed(reason: "no address accepts connections")
        }
    }

    private static func anyAcceptsConnections(_ addresses: [ScopedAddress], port: Int) -> Bool {
        var waits = addresses.prefix(maxAddressesPerFamily).compactMap { connect(to: $0, port: port) }
            .map { pollfd(fd: $0, events: Int16(POLLOUT), revents: 0) }
        defer { for wait in waits { close(wait.fd) } }
        let end = ContinuousClock.now + timeout
        while !waits.isEmpty {
            let left = (end - ContinuousClock.now) / .milliseconds(1)
            guard left > 0 else { break }
            _ = poll(&waits, nfds_t(waits.count), CInt(left.rounded(.up)))
            if waits.contains(where: { $0.revents != 0 && isConnected($0.fd) }) { return true }
            for wait in waits where wait.revents != 0 { close(wait.fd) }
            waits.removeAll { $0.revents != 0 }
        }
        return false
    }

    /// Starts a non-blocking connect and returns the socket, or nil if it fails immediately.
    private static func connect(to address: ScopedAddress, port: Int) -> CInt? {
        var hints = addrinfo()
        hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV
        hints.ai_socktype = CInt(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        guard getaddrinfo(address.text, String(port), &hints, &list) == 0, let info = list?.pointee else { return nil }
        defer { freeaddrinfo(list) }
        let kind = CInt(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue)
        let descriptor = socket(info.ai_family, kind, 0)
        guard descriptor >= 0 else { return nil }
        if Glibc.connect(descriptor, info.ai_addr, info.ai_addrlen) == 0 || errno == EINPROGRESS { return descriptor }
        close(descriptor)
        return nil
    }

    private static func isConnected(_ descriptor: CInt) -> Bool {
        var code: CInt = 0
        var size = socklen_t(MemoryLayout<CInt>.size)
        return getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &code, &size) == 0 && code == 0
    }
}
