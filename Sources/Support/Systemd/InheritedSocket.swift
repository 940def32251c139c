import CSystemd
import Glibc

/// A socket that systemd opened and this process inherited: socket activation, `sd_listen_fds(3)`.
///
/// It belongs to the socket unit. It must never be shut down, and its file never removed, because other processes accept from it
/// too.
package struct InheritedSocket: Sendable, Equatable {
    package enum Kind: Sendable, Equatable {
        /// A listening stream socket.
        case stream
        case datagram
    }

    /// The unit's `FileDescriptorName=`, which defaults to the unit name.
    package var name: String
    /// The socket's file descriptor, with close-on-exec set.
    package var descriptor: CInt
    package var kind: Kind

    package init(name: String, descriptor: CInt, kind: Kind) {
        self.name = name
        self.descriptor = descriptor
        self.kind = kind
    }

    /// Whether this is the Unix socket at a path.
    package func isBound(toPath path: String) -> Bool { sd_is_socket_unix(self.descriptor, 0, -1, path, 0) > 0 }
}

/// The sockets that systemd passed to this process.
package enum InheritedSockets {
    /// Why an inherited socket cannot be used.
    package struct Failure: Error, CustomStringConvertible, Equatable {
        package var description: String
    }

    /// Takes over the sockets: marks them close-on-exec and removes the environment variables, so that child processes see none.
    ///
    /// A second call returns none. The order has no meaning. Several sockets may have the same name, for example the IPv4 and the
    /// IPv6 address of one unit.
    ///
    /// - Returns: The sockets; none when the process was not started with any.
    /// - Throws: ``Failure`` for a descriptor that is no IP or Unix socket, or a stream socket that does not listen.
    package static func takeFromSystemd() throws(Failure) -> [InheritedSocket] {
        var names: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>?
        let count = sd_listen_fds_with_names(1, &names)
        guard count >= 0 else {
            throw Failure(description: "inherited sockets: \(String(cString: strerror(-count)))")
        }
        defer { Self.freeSocketNames(names, count: Int(count)) }
        var sockets: [InheritedSocket] = []
        for index in 0..<Int(count) {
            let name = names?[index].map { String(cString: $0) } ?? "unknown"
            sockets.append(try self.validatedSocket(name: name, descriptor: SD_LISTEN_FDS_START + CInt(index)))
        }
        return sockets
    }

    static func validatedSocket(name: String, descriptor: CInt) throws(Failure) -> InheritedSocket {
        let isKnownFamily = [AF_INET, AF_INET6, AF_UNIX].contains { sd_is_socket(descriptor, $0, 0, -1) > 0 }
        guard isKnownFamily else {
            throw Failure(description: "inherited socket \(name): neither an IP nor a Unix socket")
        }
        if sd_is_socket(descriptor, 0, CInt(SOCK_STREAM.rawValue), 1) > 0 {
            return InheritedSocket(name: name, descriptor: descriptor, kind: .stream)
        }
        if sd_is_socket(descriptor, 0, CInt(SOCK_DGRAM.rawValue), -1) > 0 {
            return InheritedSocket(name: name, descriptor: descriptor, kind: .datagram)
        }
        throw Failure(
            description: "inherited socket \(name): neither a listening stream nor a datagram socket; "
                + "use ListenStream= with Accept=no"
        )
    }

    private static func freeSocketNames(_ names: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>?, count: Int) {
        guard let names else { return }
        for index in 0..<count { Glibc.free(names[index]) }
        Glibc.free(names)
    }
}
