import ApusConfiguration
import Base
import EventLoops
import Glibc
import NIOCore

/// Receives the datagrams of one listener on all event loops.
///
/// Each loop binds a separate socket, and the kernel always delivers a client's datagrams to the same one. A socket
/// inherited from systemd is shared by all instances on the host, so any of them may receive any datagram. That works
/// only if each datagram is an independent request (`responses`).
final class DatagramAcceptor: ConnectionAcceptor {
    private let listeners: [DatagramListener]

    private init(_ listeners: [DatagramListener]) {
        self.listeners = listeners
    }

    /// Opens a UDP socket for each event loop in `dispatchers`, and starts receiving datagrams.
    ///
    /// The socket of `bound` only reserves the address, and is closed on success. Throws ``ListeningSocket/Failure``.
    static func start(
        _ bound: BoundListener,
        settings: UDPSessionSettings,
        dispatchers: [ConnectionDispatcher],
        errorLogger: AcceptErrorLogger
    ) async throws -> DatagramAcceptor {
        // Open all sockets before using any, since each one that joins the `SO_REUSEPORT` group makes the kernel
        // redistribute clients.
        let sockets = try self.openSockets(bound.socket, count: dispatchers.count)
        var listeners: [DatagramListener] = []
        for (dispatcher, socket) in zip(dispatchers, sockets) {
            let begun = try await dispatcher.worker.eventLoop.submit {
                dispatcher.worker.udpListeners?.startListener(
                    dispatcher.listener,
                    settings: settings,
                    socket: socket,
                    isInherited: bound.socket.isInheritedFromSystemd,
                    on: dispatcher.worker,
                    errorLogger: errorLogger
                )
            }.get()
            if let begun { listeners.append(begun) }
        }
        bound.socket.close()
        return DatagramAcceptor(listeners)
    }

    private static func openSockets(_ reservedSocket: ListeningSocket, count: Int) throws -> [CInt] {
        var sockets: [CInt] = []
        do {
            for _ in 0..<count {
                if reservedSocket.isInheritedFromSystemd {
                    let socket = fcntl(reservedSocket.descriptor, F_DUPFD_CLOEXEC, 0)
                    guard socket >= 0 else {
                        let address = Endpoint(reservedSocket.localAddress).text
                        throw ListeningSocket.Failure(address: address, systemCall: "fcntl", errno: errno)
                    }
                    sockets.append(socket)
                } else {
                    sockets.append(try DatagramSocket.open(reservedSocket.localAddress))
                }
            }
        } catch {
            for socket in sockets { Glibc.close(socket) }
            throw error
        }
        return sockets
    }

    /// Always false, because only this process can close its UDP socket.
    var hasSocketFailed: Bool { false }

    func close(waitForEventLoops: () async -> Void) async {
        for listener in self.listeners {
            try? await listener.worker.eventLoop.submit {
                listener.drain(now: NIODeadline.now().uptimeNanoseconds)
            }.get()
        }
    }
}
