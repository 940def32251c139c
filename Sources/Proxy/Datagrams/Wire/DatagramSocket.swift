import ApusConfiguration
import CLinux
import EventLoops
import Glibc
import NIOCore

/// Opens and changes datagram sockets by the system calls themselves.
///
/// All loops of a node, and all instances of a host, have a socket of their own on a listener's address (`SO_REUSEPORT`). The
/// kernel distributes datagrams by a hash of both addresses, so that a client stays with one socket for as long as their number
/// is the same. If several loops read one socket, a client's datagrams would be scattered over them.
enum DatagramSocket {
    /// The error of a system call.
    struct Failure: Error {
        let errno: CInt
    }

    /// Bytes of datagrams that the kernel keeps while the loop is busy, as far as net.core.rmem_max lets it.
    private static let queueSize: CInt = 4 << 20

    // MARK: Towards clients

    /// Finds out whether a listener's address is free, and reserves its port; this socket receives no datagrams.
    ///
    /// The sockets that take datagrams are opened when the node serves: until then clients belong to other instances.
    ///
    /// Throws ``ListeningSocket/Failure``.
    static func reserve(_ endpoint: Endpoint) throws -> ListeningSocket {
        guard case .ip(let host, let port) = endpoint else {
            throw ListeningSocket.Failure(address: endpoint.text, call: "UDP needs an IP address", errno: EINVAL)
        }
        let wanted = try SocketAddress(ipAddress: host, port: port)
        // First without `SO_REUSEPORT`: with it the kernel might choose a port that other sockets share already.
        let (socket, isAhead): (CInt, Bool)
        do {
            (socket, isAhead) = try self.bind(wanted, isShared: false)
        } catch let failure as ListeningSocket.Failure where failure.errno == EADDRINUSE && port != 0 {
            (socket, isAhead) = try self.bind(wanted, isShared: true)
        }
        if isAhead {
            // It cannot be connected to itself before the host has the address, so its place is taken by one that is not bound.
            close(socket)
            var free = ListeningSocket(descriptor: self.make(wanted), localAddress: wanted, unlinkPath: nil)
            free.isAhead = true
            return free
        }
        self.set(SO_REUSEPORT, to: 1, on: socket)
        guard let address = ListeningSocket.boundAddress(of: socket), self.withdraw(socket) else {
            let failure = ListeningSocket.Failure(address: endpoint.text, call: "connect", errno: errno)
            close(socket)
            throw failure
        }
        return ListeningSocket(descriptor: socket, localAddress: address, unlinkPath: nil)
    }

    /// Opens a socket that receives its share of an address's datagrams from now on.
    ///
    /// Throws ``ListeningSocket/Failure``.
    static func open(_ address: SocketAddress) throws -> CInt {
        let (socket, _) = try self.bind(address, isShared: true)
        self.set(SO_RCVBUF, to: self.queueSize, on: socket)
        return socket
    }

    /// Throws ``ListeningSocket/Failure`` when any socket has an address, even one that would share it.
    static func checkFree(_ address: SocketAddress) throws { close(try self.bind(address, isShared: false).socket) }

    /// Sets a socket up for QUIC, which needs large queues and the ECN field, and finds out itself how long packets may be.
    static func prepareForQUIC(_ socket: CInt, at address: SocketAddress) {
        let (isIPv6, version4, version6) = (address.protocol == .inet6, CInt(IPPROTO_IP), CInt(IPPROTO_IPV6))
        if address.isUnspecified { self.tellLocalAddress(socket, isIPv6: isIPv6) }
        self.joinDatagrams(socket)
        for option in [SO_RCVBUF, SO_SNDBUF] { self.set(option, to: self.queueSize, on: socket) }
        // A socket of IPv6 has clients of IPv4, too.
        self.set(IP_RECVTOS, to: 1, level: version4, on: socket)
        self.set(IP_MTU_DISCOVER, to: IP_PMTUDISC_PROBE, level: version4, on: socket)
        guard isIPv6 else { return }
        self.set(IPV6_RECVTCLASS, to: 1, level: version6, on: socket)
        self.set(IPV6_MTU_DISCOVER, to: IPV6_PMTUDISC_PROBE, level: version6, on: socket)
    }

    /// A socket that only sends to hosts like this one, from an address where that can reach them; nil when descriptors ran out.
    static func sender(to host: SocketAddress, from source: SocketAddress) -> CInt? {
        let socket = self.make(host)
        guard socket >= 0 else { return nil }
        if source.protocol == host.protocol { _ = source.withSockAddr { Glibc.bind(socket, $0, socklen_t($1)) } }
        self.set(SO_RCVBUF, to: 0, on: socket)
        self.set(SO_SNDBUF, to: self.queueSize, on: socket)
        return socket
    }

    private static func bind(_ address: SocketAddress, isShared: Bool) throws -> (socket: CInt, isAhead: Bool) {
        let text = Endpoint(address).text
        let socket = self.make(address)
        guard socket >= 0 else { throw ListeningSocket.Failure(address: text, call: "socket", errno: errno) }
        if isShared { self.set(SO_REUSEPORT, to: 1, on: socket) }
        // `[::]` takes IPv4 too, whatever the host's net.ipv6.bindv6only is.
        if case .v6 = address { self.set(IPV6_V6ONLY, to: 0, level: CInt(IPPROTO_IPV6), on: socket) }
        var isAhead = false
        guard ListeningSocket.bind(socket, to: address, isAhead: &isAhead) == 0 else {
            let failure = ListeningSocket.Failure(address: text, call: "bind", errno: errno)
            close(socket)
            throw failure
        }
        return (socket, isAhead)
    }

    /// Lets a socket report which of the node's addresses a datagram was sent to.
    static func tellLocalAddress(_ socket: CInt, isIPv6: Bool) {
        if isIPv6 {
            self.set(IPV6_RECVPKTINFO, to: 1, level: CInt(IPPROTO_IPV6), on: socket)
        } else {
            self.set(IP_PKTINFO, to: 1, level: CInt(IPPROTO_IP), on: socket)
        }
    }

    /// Lets the kernel join datagrams of one size that arrive together, as those of a long download do.
    static func joinDatagrams(_ socket: CInt) {
        self.set(CLINUX_UDP_GRO, to: 1, level: CInt(IPPROTO_UDP), on: socket)
    }

    /// Takes a socket out of those that the kernel distributes datagrams to; it keeps what it has, and can still send.
    ///
    /// The socket is connected to itself, so that no client's datagram matches it: its clients move to the remaining sockets,
    /// those of this host's other instances. Clients of the other sockets stay where they are until this socket is closed (Linux
    /// 5.3).
    ///
    /// Returns false when that fails.
    static func withdraw(_ socket: CInt) -> Bool {
        guard let address = ListeningSocket.boundAddress(of: socket), let port = address.port else { return false }
        var own = address
        if address.isUnspecified {
            let loopback = address.protocol == .inet6 ? "::1" : "127.0.0.1"
            guard let other = try? SocketAddress(ipAddress: loopback, port: port) else { return false }
            own = other
        }
        return own.withSockAddr { Glibc.connect(socket, $0, socklen_t($1)) } == 0
    }

    // MARK: Towards backends

    /// A socket for one session's datagrams, at a port that the kernel chooses.
    static func connect(to address: SocketAddress) throws(Failure) -> CInt {
        let socket = self.make(address)
        guard socket >= 0 else { throw Failure(errno: errno) }
        self.tellErrors(socket, isIPv6: address.protocol == .inet6)
        guard address.withSockAddr({ Glibc.connect(socket, $0, socklen_t($1)) }) == 0 else {
            let failure = Failure(errno: errno)
            close(socket)
            throw failure
        }
        return socket
    }

    /// Lets a connected socket report every ICMP message about its datagrams.
    ///
    /// Otherwise the kernel reports few of them, and none about a host of this network that is switched off. The messages wait in
    /// a queue of their own, from which ``dropError(of:)`` takes them.
    private static func tellErrors(_ socket: CInt, isIPv6: Bool) {
        // A socket of IPv6 may be connected to an address of IPv4.
        self.set(IP_RECVERR, to: 1, level: CInt(IPPROTO_IP), on: socket)
        if isIPv6 { self.set(IPV6_RECVERR, to: 1, level: CInt(IPPROTO_IPV6), on: socket) }
    }

    /// Whether an error says that datagrams do not reach the address that a socket is connected to.
    ///
    /// These are all that ICMP messages lead to, but for EMSGSIZE: that is about the size of one datagram.
    static func isOutOfReach(_ code: CInt) -> Bool {
        switch code {
        case ECONNREFUSED, EHOSTUNREACH, ENETUNREACH, EHOSTDOWN, ENONET, ENOPROTOOPT, EOPNOTSUPP, EPROTO, EACCES: true
        default: false
        }
    }

    /// Drops the oldest message of a socket's error queue: the event loop is woken for the socket as long as there is one.
    static func dropError(of socket: CInt) {
        var byte: UInt8 = 0
        _ = recv(socket, &byte, 1, CInt(MSG_ERRQUEUE) | CInt(MSG_DONTWAIT))
    }

    private static func make(_ address: SocketAddress) -> CInt {
        let type = CInt(SOCK_DGRAM.rawValue) | CInt(SOCK_CLOEXEC.rawValue) | CInt(SOCK_NONBLOCK.rawValue)
        return socket(CInt(address.protocol.rawValue), type, 0)
    }

    private static func set(_ option: CInt, to value: CInt, level: CInt = SOL_SOCKET, on socket: CInt) {
        var value = value
        _ = setsockopt(socket, level, option, &value, socklen_t(MemoryLayout<CInt>.size))
    }
}

extension SocketAddress {
    /// Whether it stands for all addresses of the host.
    var isUnspecified: Bool { self.ipAddress == "0.0.0.0" || self.ipAddress == "::" }
}
