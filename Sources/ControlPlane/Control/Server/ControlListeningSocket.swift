import ApusConfiguration
import Base
import Glibc
import NIOCore

/// A listening socket that the admin, health or metrics server binds itself instead of inheriting it.
struct ControlListeningSocket {
    let descriptor: CInt
    /// Whether the address is not yet assigned to the host, as with a keepalived floating IP.
    private(set) var usesFreeBind = false
    /// The socket file's path, or nil for a TCP socket.
    private let unixSocketPath: String?

    /// Opens, binds and listens; throws `IOError` or ``UnixSocketFile/PrepareError``.
    init(_ endpoint: Endpoint) throws {
        let address: SocketAddress
        switch endpoint {
        case .ip(let host, let port), .host(let host, let port):
            address = try .makeAddressResolvingHost(host, port: port)
            unixSocketPath = nil
        case .unix(let path):
            try UnixSocketFile.prepareForBind(path: path)
            address = try SocketAddress(unixDomainSocketPath: path)
            self.unixSocketPath = path
        }
        descriptor = socket(CInt(address.protocol.rawValue), CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { throw IOError(errnoCode: errno, reason: "socket") }
        setOption(SOL_SOCKET, SO_REUSEADDR, 1)
        // Make an IPv6 wildcard dual-stack regardless of the system default.
        if case .v6 = address { setOption(CInt(IPPROTO_IPV6), IPV6_V6ONLY, 0) }
        var isBound = bind(to: address)
        if !isBound, errno == EADDRNOTAVAIL {
            setOption(CInt(IPPROTO_IP), IP_FREEBIND, 1)
            isBound = bind(to: address)
            usesFreeBind = isBound
        }
        guard isBound, listen(descriptor, SOMAXCONN) == 0 else {
            let code = errno
            Glibc.close(descriptor)
            throw IOError(errnoCode: code, reason: "bind")
        }
    }

    /// Closes the socket and removes its file if it is a Unix socket.
    func close() {
        Glibc.close(descriptor)
        if let unixSocketPath { unlink(unixSocketPath) }
    }

    private func bind(to address: SocketAddress) -> Bool {
        address.withSockAddr { Glibc.bind(descriptor, $0, socklen_t($1)) } == 0
    }

    private func setOption(_ level: CInt, _ name: CInt, _ value: CInt) {
        var value = value
        setsockopt(descriptor, level, name, &value, socklen_t(MemoryLayout<CInt>.size))
    }
}
