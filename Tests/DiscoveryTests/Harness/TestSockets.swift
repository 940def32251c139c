import Glibc

/// Sockets of a test on 127.0.0.1.
enum TestSockets {
    /// A UDP and a TCP socket on the same ephemeral port.
    static func pair() throws -> (datagrams: CInt, listener: CInt, port: Int) {
        // Another process may have the port for the other protocol.
        for _ in 0..<100 {
            let (datagrams, port) = try bound(SOCK_DGRAM, port: 0)
            if let (listener, _) = try? bound(SOCK_STREAM, port: port), listen(listener, 128) == 0 {
                return (datagrams, listener, port)
            }
            close(datagrams)
        }
        throw TestFailure("no port is free for UDP and TCP")
    }

    /// A bound socket, and its port.
    static func bound(_ type: __socket_type, port: Int) throws -> (CInt, port: Int) {
        let descriptor = socket(AF_INET, CInt(type.rawValue) | CInt(SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { throw TestFailure("socket: \(errno)") }
        var name = sockaddr_in()
        name.sin_family = sa_family_t(AF_INET)
        name.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
        name.sin_port = in_port_t(port).bigEndian
        var length = socklen_t(MemoryLayout<sockaddr_in>.size)
        let status = withUnsafeMutablePointer(to: &name) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { name in
                let status = bind(descriptor, name, length)
                return status == 0 ? getsockname(descriptor, name, &length) : status
            }
        }
        guard status == 0 else {
            close(descriptor)
            throw TestFailure("bind: \(errno)")
        }
        return (descriptor, Int(UInt16(bigEndian: name.sin_port)))
    }
}
