package import Glibc

/// A `sockaddr_storage` and its length, for system calls.
package struct SocketAddressBytes: Sendable, Equatable {
    private var storage = sockaddr_storage()
    private var length = socklen_t(MemoryLayout<sockaddr_storage>.size)

    /// The address of a Unix socket; nil when the path is longer than the 107 bytes that fit.
    package init?(unixPath path: String) {
        let bytes = Array(path.utf8)
        let offset = MemoryLayout<sockaddr_un>.offset(of: \.sun_path) ?? 2
        guard !bytes.isEmpty, bytes.count < MemoryLayout<sockaddr_un>.size - offset else { return nil }
        self.length = socklen_t(MemoryLayout<sockaddr_un>.size)
        self.storage.ss_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &self.storage) { raw in
            UnsafeMutableRawBufferPointer(rebasing: raw[offset...]).copyBytes(from: bytes)
        }
    }

    /// A socket's local address from `getsockname(2)`; nil if the descriptor is not a socket.
    package init?(boundTo descriptor: CInt) {
        var length = self.length
        let status = withUnsafeMutablePointer(to: &self.storage) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { getsockname(descriptor, $0, &length) }
        }
        guard status == 0 else { return nil }
        self.length = length
    }

    /// An address that getaddrinfo(3) found.
    fileprivate init?(_ info: addrinfo) {
        guard let address = info.ai_addr, info.ai_addrlen <= self.length else { return nil }
        self.length = info.ai_addrlen
        let source = UnsafeRawBufferPointer(start: address, count: Int(info.ai_addrlen))
        withUnsafeMutableBytes(of: &self.storage) { $0.copyMemory(from: source) }
    }

    /// The address family, such as `AF_UNIX`.
    package var family: CInt { CInt(self.storage.ss_family) }

    package static func == (one: Self, other: Self) -> Bool {
        one.length == other.length
            && withUnsafeBytes(of: one.storage) { one in
                withUnsafeBytes(of: other.storage) { one.elementsEqual($0) }
            }
    }

    /// An IP address as 4 or 16 bytes in network order, its port, and the interface's number if it is link-local; nil for the address
    /// of a Unix socket.
    package var ipComponents: (bytes: [UInt8], port: UInt16, scope: UInt32)? {
        withUnsafeBytes(of: self.storage) { raw in
            switch self.family {
            case AF_INET:
                let address = raw.loadUnaligned(as: sockaddr_in.self)
                return (withUnsafeBytes(of: address.sin_addr) { Array($0) }, UInt16(bigEndian: address.sin_port), 0)
            case AF_INET6:
                let address = raw.loadUnaligned(as: sockaddr_in6.self)
                let bytes = withUnsafeBytes(of: address.sin6_addr) { Array($0) }
                return (bytes, UInt16(bigEndian: address.sin6_port), address.sin6_scope_id)
            default: return nil
            }
        }
    }

    /// An IP address as text, with the interface of a link-local one, and its port; nil for the address of a Unix socket.
    package var numericHost: (host: String, port: Int)? {
        guard let port = self.ipComponents?.port else { return nil }
        var host = [CChar](repeating: 0, count: Int(NI_MAXHOST))
        let status = self.withSockAddr { getnameinfo($0, $1, &host, socklen_t(host.count), nil, 0, NI_NUMERICHOST) }
        guard status == 0 else { return nil }
        return (String(nulTerminated: host), Int(port))
    }

    /// Passes the address to a system call.
    package func withSockAddr<Result>(_ call: (UnsafePointer<sockaddr>, socklen_t) -> Result) -> Result {
        withUnsafePointer(to: self.storage) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { call($0, self.length) }
        }
    }

    /// Calls connect(2) with this address and returns its result, leaving `errno` set on failure.
    package func connect(_ descriptor: CInt) -> CInt { self.withSockAddr { Glibc.connect(descriptor, $0, $1) } }
}

/// Resolves host names with the blocking getaddrinfo(3).
package enum BlockingHostResolver {
    /// A failed host name lookup.
    package struct Failure: Error, Equatable {
        package var message: String

        package init(message: String) { self.message = message }
    }

    /// Returns at least one address, in connection order (RFC 6724).
    ///
    /// `host` is a name or an address with an optional zone; `kind` is the socket type, such as `SOCK_DGRAM`.
    package static func addresses(
        of host: String,
        port: Int,
        kind: __socket_type = SOCK_STREAM
    ) throws(Failure) -> [SocketAddressBytes] {
        var hints = addrinfo()
        hints.ai_socktype = CInt(kind.rawValue)
        hints.ai_flags = AI_NUMERICSERV
        var list: UnsafeMutablePointer<addrinfo>?
        let status = getaddrinfo(host, String(port), &hints, &list)
        guard status == 0 else {
            let reason = errno
            throw Failure(
                message: status == EAI_SYSTEM
                    ? String(cString: strerror(reason)) : String(cString: gai_strerror(status))
            )
        }
        defer { freeaddrinfo(list) }
        var found: [SocketAddressBytes] = []
        var next = list
        while let info = next?.pointee {
            if let address = SocketAddressBytes(info) { found.append(address) }
            next = info.ai_next
        }
        guard !found.isEmpty else { throw Failure(message: "no address") }
        return found
    }
}
