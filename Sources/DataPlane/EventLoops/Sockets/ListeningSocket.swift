package import Base
import Glibc
package import NIOCore
package import Systemd

/// A bound stream socket that listens.
///
/// Created by direct system calls, so that failures name the call, the backlog can be chosen, and an inherited socket can be used
/// in the same way.
package struct ListeningSocket: Sendable {
    /// The socket's file descriptor.
    ///
    /// The code that opened the socket must close it or pass it to a channel.
    package let descriptor: CInt
    /// The address that the socket is bound to, including any port assigned by the kernel.
    package let localAddress: SocketAddress
    private let unixSocketPathToUnlink: String?
    /// Whether the socket belongs to a systemd socket unit, so that other processes may accept from it too.
    package let isInheritedFromSystemd: Bool
    /// Whether the socket was bound with IP_FREEBIND because the address was not assigned to this host.
    package var usesIPFreeBind = false

    /// Takes over an existing socket.
    package init(
        descriptor: CInt,
        localAddress: SocketAddress,
        unixSocketPathToUnlink: String?,
        isInheritedFromSystemd: Bool = false
    ) {
        self.descriptor = descriptor
        self.localAddress = localAddress
        self.unixSocketPathToUnlink = unixSocketPathToUnlink
        self.isInheritedFromSystemd = isInheritedFromSystemd
    }

    /// Duplicates a socket that systemd passed, so that the listener can be closed and opened again.
    ///
    /// Throws ``Failure`` when descriptors have run out or the socket has no address.
    package static func adopt(_ socket: InheritedSocket) throws -> ListeningSocket {
        let name = "socket \(socket.name)"
        let descriptor = fcntl(socket.descriptor, F_DUPFD_CLOEXEC, 0)
        guard descriptor >= 0 else { throw Failure(address: name, systemCall: "fcntl", errno: Glibc.errno) }
        // An inherited Unix socket has no IP address, so use an empty path as a placeholder.
        let path = try? SocketAddress(unixDomainSocketPath: "")
        guard let address = Self.boundAddress(of: descriptor) ?? path else {
            Glibc.close(descriptor)
            throw Failure(address: name, systemCall: "getsockname", errno: EINVAL)
        }
        Self.setAcceptedSocketOptions(of: descriptor)
        return ListeningSocket(
            descriptor: descriptor,
            localAddress: address,
            unixSocketPathToUnlink: nil,
            isInheritedFromSystemd: true
        )
    }

    /// Sets TCP_NODELAY and SO_KEEPALIVE, which accepted connections inherit.
    private static func setAcceptedSocketOptions(of fd: CInt) {
        StreamSocket.enableNoDelay(fd)
        StreamSocket.enableKeepAlive(fd)
    }

    /// The listen backlog, capped by net.core.somaxconn (4,096 on Linux).
    package static let backlog: CInt = 4_096

    /// Why a listener could not be opened.
    package struct Failure: Error, CustomStringConvertible {
        package let address: String
        package let systemCall: String
        package let errno: CInt
        /// The listener's name, if the socket belongs to one.
        package var listenerName: String?

        package init(address: String, systemCall: String, errno: CInt) {
            self.address = address
            self.systemCall = systemCall
            self.errno = errno
        }

        /// The error message for the log, with the listener's configuration key, the address, the system call and the
        /// errno text.
        package var description: String {
            let reason = String(cString: strerror(self.errno))
            let remedy = self.errno == EAFNOSUPPORT ? "; enable IPv6, or use an IPv4 address such as 0.0.0.0" : ""
            return (self.listenerName.map { "listeners.\($0): " } ?? "")
                + "cannot listen on \(self.address): \(self.systemCall): \(reason)\(remedy)"
        }
    }

    /// Opens a socket, binds it and listens.
    ///
    /// - Parameters:
    ///   - endpoint: `.ip` or `.unix`; a socket file without a listening process is replaced.
    ///   - allowsPortSharing: Whether the port may be shared with another socket that allows it too, such as one that a reload
    ///     is about to close.
    /// - Throws: ``Failure`` with the system call that failed.
    /// - Returns: The socket.
    package static func open(_ endpoint: Endpoint, allowsPortSharing: Bool = false) throws -> ListeningSocket {
        let text = endpoint.text
        let address: SocketAddress
        var unixSocketPathToUnlink: String?
        switch endpoint {
        case .ip(let host, let port):
            address = try SocketAddress(ipAddress: host, port: port)
        case .unix(let path):
            guard let unixAddress = try? SocketAddress(unixDomainSocketPath: path) else {
                throw Failure(address: text, systemCall: "bind", errno: ENAMETOOLONG)
            }
            address = unixAddress
            unixSocketPathToUnlink = path
            Self.removeStaleSocket(path: path, address: address)
        case .host(let name, _):
            throw Failure(address: name, systemCall: "expected an IP address, not a host name", errno: EINVAL)
        }
        let domain = address.protocol.rawValue
        let fd = Glibc.socket(CInt(domain), CInt(SOCK_STREAM.rawValue) | CInt(SOCK_CLOEXEC.rawValue), 0)
        guard fd >= 0 else { throw Failure(address: text, systemCall: "socket", errno: Glibc.errno) }
        func check(_ result: CInt, _ call: String) throws {
            guard result != 0 else { return }
            let error = Glibc.errno
            Glibc.close(fd)
            throw Failure(address: text, systemCall: call, errno: error)
        }
        var (one, zero): (CInt, CInt) = (1, 0)
        let size = socklen_t(MemoryLayout<CInt>.size)
        if case .ip = endpoint {
            try check(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, size), "setsockopt(SO_REUSEADDR)")
        }
        if case .v6 = address {
            // Clear IPV6_V6ONLY so that `[::]` also accepts IPv4, regardless of net.ipv6.bindv6only.
            try check(setsockopt(fd, CInt(IPPROTO_IPV6), IPV6_V6ONLY, &zero, size), "setsockopt(IPV6_V6ONLY)")
        }
        if allowsPortSharing {
            try check(setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &one, size), "setsockopt(SO_REUSEPORT)")
        }
        var isFreeBound = false
        try check(Self.bind(fd, to: address, isFreeBound: &isFreeBound), "bind")
        try check(Glibc.listen(fd, Self.backlog), "listen")
        if allowsPortSharing { setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &zero, size) }
        Self.setAcceptedSocketOptions(of: fd)
        var socket = ListeningSocket(
            descriptor: fd,
            localAddress: Self.boundAddress(of: fd) ?? address,
            unixSocketPathToUnlink: unixSocketPathToUnlink
        )
        socket.usesIPFreeBind = isFreeBound
        return socket
    }

    /// Calls bind(2), retrying with IP_FREEBIND if the host does not have the address yet, as with a keepalived
    /// floating IP.
    ///
    /// Returns bind's result and leaves `errno` set. `usesIPFreeBind` becomes true if the retry was needed.
    package static func bind(_ fd: CInt, to address: SocketAddress, isFreeBound: inout Bool) -> CInt {
        func bind() -> CInt { address.withSockAddr { Glibc.bind(fd, $0, socklen_t($1)) } }
        guard bind() != 0 else { return 0 }
        guard Glibc.errno == EADDRNOTAVAIL else { return -1 }
        var one: CInt = 1
        // IP_FREEBIND applies to IPv6 sockets too.
        guard setsockopt(fd, CInt(IPPROTO_IP), IP_FREEBIND, &one, socklen_t(MemoryLayout<CInt>.size)) == 0, bind() == 0
        else { return -1 }
        isFreeBound = true
        return 0
    }

    /// Closes the descriptor and removes the file of a Unix socket.
    package func close() {
        Glibc.close(self.descriptor)
        self.unlinkSocketFile()
    }

    /// Removes the file of a Unix socket.
    func unlinkSocketFile() {
        if let path = self.unixSocketPathToUnlink { unlink(path) }
    }

    /// Returns a socket's local address, or nil if it is not an IP address.
    package static func boundAddress(of fd: CInt) -> SocketAddress? { self.address { getsockname(fd, $0, &$1) } }

    /// Returns a socket's peer address, or nil if it is not an IP address.
    static func peerAddress(of fd: CInt) -> SocketAddress? { self.address { getpeername(fd, $0, &$1) } }

    private static func address(
        using call: (UnsafeMutablePointer<sockaddr>, inout socklen_t) -> CInt
    ) -> SocketAddress? {
        var storage = sockaddr_storage()
        var length = socklen_t(MemoryLayout<sockaddr_storage>.size)
        let result = withUnsafeMutablePointer(to: &storage) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { call($0, &length) }
        }
        guard result == 0 else { return nil }
        return withUnsafePointer(to: &storage) { pointer in
            switch CInt(pointer.pointee.ss_family) {
            case AF_INET:
                return pointer.withMemoryRebound(to: sockaddr_in.self, capacity: 1) { SocketAddress($0.pointee) }
            case AF_INET6:
                return pointer.withMemoryRebound(to: sockaddr_in6.self, capacity: 1) { SocketAddress($0.pointee) }
            default:
                return nil
            }
        }
    }

    /// Removes the socket file of a process that has ended: one that refuses connections.
    private static func removeStaleSocket(path: String, address: SocketAddress) {
        // An ordinary file also refuses connections, but must not be removed; opening distinguishes the two: it fails with ENXIO
        // for a socket (open(2)).
        let file = Glibc.open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC)
        guard file < 0, errno == ENXIO else {
            if file >= 0 { Glibc.close(file) }
            return
        }
        // Probe with a non-blocking connect, since the process listening on the socket may be too busy to accept.
        let kind = CInt(SOCK_STREAM.rawValue) | CInt(SOCK_CLOEXEC.rawValue) | CInt(SOCK_NONBLOCK.rawValue)
        let probe = Glibc.socket(AF_UNIX, kind, 0)
        guard probe >= 0 else { return }
        defer { Glibc.close(probe) }
        let result = address.withSockAddr { pointer, size in Glibc.connect(probe, pointer, socklen_t(size)) }
        if result != 0, errno == ECONNREFUSED { unlink(path) }
    }
}
