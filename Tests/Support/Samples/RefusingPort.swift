import Glibc

/// A loopback port that refuses connections.
///
/// It is bound, so no other test gets it, but not listening.
package final class RefusingPort {
    package let number: Int
    private let descriptor: CInt

    private struct Failure: Error { let errno: CInt }

    /// Reserves an ephemeral port.
    package init() throws {
        let descriptor = socket(AF_INET, CInt(SOCK_STREAM.rawValue), 0)
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
        var length = socklen_t(MemoryLayout<sockaddr_in>.size)
        let code = withUnsafeMutablePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { address in
                bind(descriptor, address, length) | getsockname(descriptor, address, &length)
            }
        }
        guard code == 0 else {
            let failure = Failure(errno: errno)
            close(descriptor)
            throw failure
        }
        self.descriptor = descriptor
        self.number = Int(UInt16(bigEndian: address.sin_port))
    }

    deinit { close(self.descriptor) }
}
