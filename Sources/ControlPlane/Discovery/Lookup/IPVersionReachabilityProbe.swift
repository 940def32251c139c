import ApusConfiguration
import Base
import Glibc

/// Connects to a host to find out whether it is reachable over IPv4, or else over IPv6.
enum IPVersionReachabilityProbe {
    /// Waits for connection attempts.
    private static let queue: BlockingQueue = BlockingQueue(maxThreads: 256)

    /// The minimum and maximum interval between IPv4/IPv6 reachability probes of a host.
    ///
    /// A failed backend connection brings the next probe forward.
    static let probeIntervalRange = Duration.seconds(1)...Duration.seconds(3_600)
    /// How long the probe waits for any address of one IP family to accept a connection.
    private static let connectTimeoutPerFamily = Duration.seconds(1)
    /// The maximum number of addresses per IP family that a probe tries to connect to.
    private static let maxAddressesPerFamily = 8

    /// Finds the IP family over which the host accepts connections on its port, preferring IPv4.
    static func findReachableFamily(of endpoint: Endpoint, addresses: [ScopedIPAddress]) async -> DiscoveryResult<
        AddressFamily
    > {
        guard case .host(_, let port) = endpoint else { return .failed(reason: "not a hostname") }
        let found = try? await queue.run { () -> AddressFamily? in
            if anyAcceptsConnections(addresses.filter { !$0.isIPv6 }, port: port) { return .ipv4 }
            return anyAcceptsConnections(addresses.filter(\.isIPv6), port: port) ? .ipv6 : nil
        }
        return switch found {
        // Cache a fallback to IPv6 only briefly. Once IPv4 works again, all nodes should return to it and so use the
        // same backend addresses.
        case .ipv6: .found([.ipv6], lifetime: .seconds(10))
        case .ipv4: .found([.ipv4], lifetime: probeIntervalRange.upperBound)
        case nil: .failed(reason: "none of the host's IPv4 or IPv6 addresses accepts connections")
        }
    }

    private static func anyAcceptsConnections(_ addresses: [ScopedIPAddress], port: Int) -> Bool {
        var waits = addresses.prefix(maxAddressesPerFamily).compactMap { connect(to: $0, port: port) }
            .map { pollfd(fd: $0, events: Int16(POLLOUT), revents: 0) }
        defer { for wait in waits { close(wait.fd) } }
        let end = ContinuousClock.now + connectTimeoutPerFamily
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
    private static func connect(to address: ScopedIPAddress, port: Int) -> CInt? {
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
