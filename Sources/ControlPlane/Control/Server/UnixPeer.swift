import Glibc
import NIOCore

/// The process at the other end of a Unix socket, laid out as `struct ucred` of unix(7).
struct UnixPeer: Sendable {
    let processID: pid_t
    let userID: uid_t
    let groupID: gid_t

    /// Queries the kernel for a channel's peer; nil unless the channel is a Unix socket.
    static func of(_ channel: any Channel) -> EventLoopFuture<UnixPeer>? {
        guard case .unixDomainSocket? = channel.localAddress else { return nil }
        return (channel as? any SocketOptionProvider)?.unsafeGetSocketOption(
            level: NIOBSDSocket.OptionLevel.socket,
            name: NIOBSDSocket.Option(rawValue: SO_PEERCRED)
        )
    }

    /// Describes the peer for the log; the lookup of the user's name may block.
    func describe() -> String {
        var (entry, found): (passwd, UnsafeMutablePointer<passwd>?) = (passwd(), nil)
        let name: String? = withUnsafeTemporaryAllocation(of: CChar.self, capacity: 4_096) { buffer in
            guard let start = buffer.baseAddress, getpwuid_r(userID, &entry, start, buffer.count, &found) == 0,
                found != nil
            else { return nil }
            return String(cString: entry.pw_name)
        }
        return "\(name ?? "unknown user") (uid \(userID), gid \(groupID), pid \(processID))"
    }
}
