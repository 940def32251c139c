package import Base
import CLinux
import Glibc
package import HTTPWire
package import NIOCore

/// System calls for TCP and Unix stream sockets.
package enum StreamSocket {
    /// Starts connecting and returns a non-blocking socket, which becomes writable once connected.
    ///
    /// With `isProbe`, the last ACK of the handshake is delayed and closing sends a reset, so a server never accepts a
    /// connection that is closed at once.
    static func connect(
        to address: SocketAddress,
        from source: SocketAddress? = nil,
        for use: DescriptorBudget.Use = .traffic,
        isProbe: Bool = false,
        isShortLived: Bool = false
    ) throws(IOError) -> CInt {
        let type = CInt(SOCK_STREAM.rawValue) | CInt(SOCK_CLOEXEC.rawValue) | CInt(SOCK_NONBLOCK.rawValue)
        let socket = DescriptorBudget.open(for: use) { Glibc.socket(CInt(address.protocol.rawValue), type, 0) }
        guard socket >= 0 else { throw IOError(errnoCode: errno, reason: "socket") }
        self.enableNoDelay(socket)
        // A health check or a single request ends or times out without keepalive probes.
        if use != .background, !isShortLived { self.enableKeepAlive(socket) }
        if isProbe {
            self.setDelayedACKs(on: socket, true)
            self.resetOnClose(socket)
        }
        if self.bind(socket, toSource: source),
            address.withSockAddr({ Glibc.connect(socket, $0, socklen_t($1)) }) == 0 || errno == EINPROGRESS
        {
            return socket
        }
        let failure = IOError(errnoCode: errno, reason: "connect")
        close(socket)
        throw failure
    }

    /// Binds a socket that is about to connect, and sets `errno` on failure.
    package static func bind(_ socket: CInt, toSource source: SocketAddress?) -> Bool {
        guard let source else { return true }
        // Leaving the port to `connect` lets connections to different backends share it.
        var one: CInt = 1
        _ = setsockopt(socket, CInt(IPPROTO_IP), IP_BIND_ADDRESS_NO_PORT, &one, socklen_t(MemoryLayout<CInt>.size))
        if source.withSockAddr({ Glibc.bind(socket, $0, socklen_t($1)) }) == 0 { return true }
        // The host lacks this address, which callers must not mistake for a shortage of ports.
        if errno == EADDRNOTAVAIL { errno = ENETUNREACH }
        return false
    }

    /// Whether this host lacks an address, so that connections from it would fail.
    package static func isUnassigned(_ source: SocketAddress) -> Bool {
        let probe: CInt = socket(CInt(source.protocol.rawValue), CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard probe >= 0 else { return false }
        defer { close(probe) }
        return !self.bind(probe, toSource: source)
    }

    /// Whether this host has no address from which to reach `address`, as when IPv6 is turned off.
    ///
    /// Connecting then fails with EADDRNOTAVAIL, the same error as for a shortage of ports.
    package static func lacksSource(for address: SocketAddress) -> Bool {
        let probe: CInt = socket(CInt(address.protocol.rawValue), CInt(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard probe >= 0 else { return false }
        defer { close(probe) }
        // Connecting a UDP socket sends nothing.
        return address.withSockAddr { Glibc.connect(probe, $0, socklen_t($1)) != 0 && errno == EADDRNOTAVAIL }
    }

    /// Whether a TCP connection to this port is connected to itself: if no process listens on a port in the kernel's ephemeral
    /// range, the kernel may choose that very port as the local one.
    static func isSelfConnected(_ socket: CInt, remotePort: UInt16) -> Bool {
        guard remotePort >= 1_024, let own = RawSocketAddress(using: { getsockname(socket, $0, $1) }),
            own.port == remotePort
        else {
            return false
        }
        return own == RawSocketAddress(using: { getpeername(socket, $0, $1) })
    }

    /// Accepts a connection from a listening socket; the new socket is non-blocking.
    ///
    /// Returns nil when there is none. Failures are those of accept(2), including those of clients that have disconnected.
    package static func accept(from socket: CInt) throws(IOError) -> AcceptedSocket? {
        let flags = CInt(SOCK_CLOEXEC.rawValue) | CInt(SOCK_NONBLOCK.rawValue)
        var client: ProxyProtocolHeader.AddressAndPort?
        let connection = withUnsafeTemporaryAllocation(byteCount: RawSocketAddress.size, alignment: 8) { name in
            var length = UInt32(name.count)
            let connection = DescriptorBudget.open(for: .traffic) {
                clinux_accept(socket, name.baseAddress, &length, flags)
            }
            if connection >= 0, let start = name.baseAddress {
                client = RawSocketAddress(start, count: Int(length)).endpoint
            }
            return connection
        }
        guard connection < 0 else { return AcceptedSocket(socket: connection, client: client) }
        if errno == EAGAIN || errno == EINTR { return nil }
        throw IOError(errnoCode: errno, reason: "accept")
    }

    /// Returns the length of a listening socket's accept queue, or nil for a Unix socket.
    package static func acceptQueueLength(in socket: CInt) -> Int? {
        // For a listening socket, Linux reports the length of the accept queue in this field.
        self.tcpInfo(of: socket).map { Int($0.tcpi_unacked) }
    }

    /// Returns the free bytes in a socket's send buffer.
    static func sendRoom(of socket: CInt) -> Int? {
        // SO_MEMINFO and its fields, which Glibc does not declare. Unix sockets use only `allocated`.
        let (option, allocated, size, queued): (CInt, Int, Int, Int) = (55, 2, 3, 5)
        var fields: SIMD8<UInt32> = .zero
        var length: socklen_t = socklen_t(MemoryLayout.size(ofValue: fields))
        guard getsockopt(socket, SOL_SOCKET, option, &fields, &length) == 0 else { return nil }
        return max(0, Int(fields[size]) - Int(max(fields[allocated], fields[queued])))
    }

    /// Whether sent segments are unacknowledged, and no acknowledgement of any kind has come for some seconds.
    static func isPeerUnresponsive(_ socket: CInt) -> Bool {
        self.tcpInfo(of: socket).map { $0.tcpi_unacked > 0 && $0.tcpi_last_ack_recv > 5_000 } ?? false
    }

    /// Whether a FIN or a reset has arrived.
    static func hasPeerClosed(_ socket: CInt) -> Bool {
        // POLLRDHUP has the same value as its epoll counterpart.
        var request = pollfd(fd: socket, events: Int16(SocketEvents.readClosed.rawValue), revents: 0)
        return poll(&request, 1, 0) > 0
    }

    /// Whether both directions have ended, as they have after a reset.
    static func isDisconnected(_ socket: CInt) -> Bool {
        var request: pollfd = pollfd(fd: socket, events: 0, revents: 0)
        return poll(&request, 1, 0) > 0 && request.revents & Int16(POLLHUP) != 0
    }

    /// Whether data, a FIN or a reset is waiting to be read.
    static func isReadable(_ socket: CInt) -> Bool {
        var request: pollfd = pollfd(fd: socket, events: Int16(POLLIN), revents: 0)
        return poll(&request, 1, 0) > 0
    }

    /// Returns `tcpi_min_rtt` in microseconds, which unlike `tcpi_rtt` excludes delayed acknowledgments.
    static func roundTrip(of socket: CInt) -> Int? {
        // The `tcp_info` of glibc ends before this field, which is the 38th 32-bit word.
        var words: [UInt32] = Array(repeating: .max, count: 38)
        var length: socklen_t = socklen_t(words.count * 4)
        guard getsockopt(socket, CInt(IPPROTO_TCP), TCP_INFO, &words, &length) == 0, words[37] != .max else {
            return nil
        }
        return Int(words[37])
    }

    /// Returns TCP_INFO (tcp(7)), or nil for other kinds of socket.
    private static func tcpInfo(of socket: CInt) -> tcp_info? {
        var info = tcp_info()
        var length = socklen_t(MemoryLayout<tcp_info>.size)
        return getsockopt(socket, CInt(IPPROTO_TCP), TCP_INFO, &info, &length) == 0 ? info : nil
    }

    /// The idle seconds before a TCP keepalive probe; some cloud load balancers drop idle flows after 240 s.
    private static let keepAliveIdleSeconds: CInt = 120
    private static let kernelKeepAliveIdleSeconds: CInt = 7_200

    /// Enables TCP keepalive, which detects dead peers and keeps idle flows known to load balancers and NAT gateways.
    ///
    /// An idle time that the operator has set, with sysctl or in a socket unit, is preserved.
    static func enableKeepAlive(_ socket: CInt) {
        var one: CInt = 1
        _ = setsockopt(socket, SOL_SOCKET, SO_KEEPALIVE, &one, socklen_t(MemoryLayout<CInt>.size))
        var (seconds, length) = (CInt(0), socklen_t(MemoryLayout<CInt>.size))
        guard getsockopt(socket, CInt(IPPROTO_TCP), TCP_KEEPIDLE, &seconds, &length) == 0,
            seconds == self.kernelKeepAliveIdleSeconds
        else { return }
        seconds = self.keepAliveIdleSeconds
        _ = setsockopt(socket, CInt(IPPROTO_TCP), TCP_KEEPIDLE, &seconds, length)
    }

    /// Disables Nagle's algorithm; returns false for a Unix socket, which never delays writes.
    @discardableResult
    static func enableNoDelay(_ socket: CInt) -> Bool {
        var one: CInt = 1
        return setsockopt(socket, CInt(IPPROTO_TCP), TCP_NODELAY, &one, socklen_t(MemoryLayout<CInt>.size)) == 0
    }

    /// Enables delayed ACKs, or disables them and sends any pending ACK (tcp(7), TCP_QUICKACK).
    static func setDelayedACKs(on socket: CInt, _ isEnabled: Bool) {
        var isQuick: CInt = isEnabled ? 0 : 1
        _ = setsockopt(socket, CInt(IPPROTO_TCP), TCP_QUICKACK, &isQuick, socklen_t(MemoryLayout<CInt>.size))
    }

    /// Makes the next close reset the connection, so that the other end cannot mistake partial data for the whole.
    static func resetOnClose(_ socket: CInt) {
        var option = linger(l_onoff: 1, l_linger: 0)
        _ = setsockopt(socket, SOL_SOCKET, SO_LINGER, &option, socklen_t(MemoryLayout<linger>.size))
    }

    /// Returns and clears the error of a socket; nil when it has none, or has already returned it.
    static func takeError(_ socket: CInt) -> CInt? {
        var code: CInt = 0
        var length = socklen_t(MemoryLayout<CInt>.size)
        _ = getsockopt(socket, SOL_SOCKET, SO_ERROR, &code, &length)
        return code == 0 ? nil : code
    }

    /// The bytes in the kernel's send buffer: those not sent, or sent and not acknowledged.
    static func unacknowledgedBytes(_ socket: CInt) -> Int {
        // The TIOCOUTQ ioctl, which returns the number of bytes in the send queue; see tcp(7).
        let request: UInt = 0x5411
        var count: CInt = 0
        return ioctl(socket, request, &count) == 0 ? Int(count) : 0
    }
}

/// An accepted connection that is not served yet.
package struct AcceptedSocket: Sendable {
    /// The socket's file descriptor.
    ///
    /// Whoever receives this value must close it.
    package let socket: CInt
    /// The client's address; nil for a Unix socket.
    package let clientAddress: ProxyProtocolHeader.AddressAndPort?

    /// A connection from a known client address.
    init(socket: CInt, client: ProxyProtocolHeader.AddressAndPort?) {
        self.socket = socket
        self.clientAddress = client
    }

    /// Wraps an accepted socket, and looks up the client's address with getpeername(2).
    package init(_ socket: CInt) {
        self.init(socket: socket, client: ProxyProtocolHeader.AddressAndPort(ListeningSocket.peerAddress(of: socket)))
    }

    /// Whether the TCP connection was already reset, which leaves it without a peer address.
    package var wasReset: Bool { self.clientAddress == nil && ListeningSocket.boundAddress(of: self.socket) != nil }
}

extension IOError {
    /// The errno values which mean that this process or the system has run out of a resource.
    package static let resourceExhaustionCodes = [EMFILE, ENFILE, ENOBUFS, ENOMEM, EADDRNOTAVAIL]
}

extension DescriptorBudget {
    /// Throws `EMFILE` if a use has no descriptor left; a channel initializer calls this to give back its socket.
    package static func requireRoom(for use: Use) throws(IOError) {
        guard self.hasRoom(for: use) else { throw IOError(errnoCode: EMFILE, reason: "socket") }
    }
}
