import Base
import Glibc

/// A reserved TCP port that refuses connections.
///
/// It is bound, so no other test gets it, but not listening. A server that sets `SO_REUSEADDR` can listen on the port,
/// which stays reserved after that server stops.
package final class RefusingPort: Sendable {
    package let number: Int
    private let descriptor: CInt

    private struct Failure: Error { let errno: CInt }

    /// Reserves a port, by default an ephemeral one, on an IP address.
    package init(host: String = "127.0.0.1", port: Int = 0) throws {
        let address = try BlockingHostResolver.addresses(of: host, port: port)[0]
        let descriptor = socket(address.family, CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        let code = address.withSockAddr { bind(descriptor, $0, $1) }
        guard code == 0, let number = SocketAddressBytes(boundTo: descriptor)?.ipComponents?.port else {
            let failure = Failure(errno: errno)
            close(descriptor)
            throw failure
        }
        // The option is set after `bind`, so that two reservations never share a port.
        var isReusable: CInt = 1
        setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &isReusable, socklen_t(MemoryLayout<CInt>.size))
        self.descriptor = descriptor
        self.number = Int(number)
    }

    deinit { close(self.descriptor) }
}
