import Glibc

/// Makes one of a host's instances its voter in `single_active` quorums, until the lock is deallocated.
///
/// The lock is an abstract Unix socket. Unlike a file, it needs no shared directory and cannot be deleted while held.
final class HostVoterLock: Sendable {
    private let descriptor: CInt

    /// Takes the lock, or returns nil if another process holds it.
    init?(id: UInt64) {
        let descriptor: CInt = socket(AF_UNIX, CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { return nil }
        let name: [UInt8] = Array("\0apus-voter-\(String(id, radix: 16))".utf8)
        var address: sockaddr_un = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: name) }
        let length: socklen_t = socklen_t(MemoryLayout<sa_family_t>.size + name.count)
        let result: CInt = withUnsafePointer(to: address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { bind(descriptor, $0, length) }
        }
        guard result == 0 else {
            close(descriptor)
            return nil
        }
        self.descriptor = descriptor
    }

    deinit { close(self.descriptor) }
}
