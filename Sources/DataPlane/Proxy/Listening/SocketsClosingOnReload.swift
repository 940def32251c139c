import ApusConfiguration
import Base
import EventLoops
import Glibc
import NIOCore

/// Sockets that a reload is about to close, whose ports new sockets may overlap.
///
/// This lets a listener move between `127.0.0.1:80` and `0.0.0.0:80`. Linux allows overlapping addresses if both
/// sockets set `SO_REUSEPORT`, and prefers the more specific one, so the old socket can drain while the new one
/// accepts. The option is set only while the new socket is opened; otherwise any process of the same user could steal
/// connections.
struct SocketsClosingOnReload {
    private let sockets: [ListeningSocket]

    init(_ sockets: [ListeningSocket] = []) { self.sockets = sockets }

    /// Collects the stream sockets of removed listeners, except those held by systemd.
    init(of removed: [OpenListener]) {
        let acceptors = removed.compactMap { $0.acceptor as? SocketAcceptor }
        let paused: [ListeningSocket] = removed.filter { $0.configuration.udpSessionLimits == nil }
            .compactMap { ($0.acceptor as? PausedAcceptor)?.bound.socket }.filter { !$0.isInheritedFromSystemd }
        self.init(acceptors.filter { !$0.hasSocketFailed }.map(\.socket) + paused)
    }

    /// Opens a listening socket, if necessary sharing its port with the sockets that the reload will close.
    ///
    /// Throws ``ListeningSocket/Failure``.
    func openSocketSharingPort(at endpoint: Endpoint) throws -> ListeningSocket {
        do {
            return try ListeningSocket.open(endpoint)
        } catch let failure as ListeningSocket.Failure where failure.errno == EADDRINUSE {
            guard case .ip(_, let port) = endpoint else { throw failure }
            let neighbours = self.sockets.filter { $0.localAddress.port == port }
            guard !neighbours.isEmpty else { throw failure }
            for socket in neighbours { socket.setReusePort(true) }
            defer { for socket in neighbours { socket.setReusePort(false) } }
            return try ListeningSocket.open(endpoint, allowsPortSharing: true)
        }
    }
}

extension ListeningSocket {
    fileprivate func setReusePort(_ isAllowed: Bool) {
        var value: CInt = isAllowed ? 1 : 0
        setsockopt(self.descriptor, SOL_SOCKET, SO_REUSEPORT, &value, socklen_t(MemoryLayout<CInt>.size))
    }
}
