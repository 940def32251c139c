import ApusConfiguration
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

    /// Starts receiving datagrams.
    ///
    /// The socket of `bound` reserves the address and is closed on success. `dispatchers` has one entry per datagram
    /// event loop. Throws ``ListeningSocket/Failure``.
    static func start(
        _ bound: BoundListener,
        settings: UDPSessionSettings,
        dispatchers: [ConnectionDispatcher],
        errorLogger: AcceptErrorLogger
    ) async throws -> DatagramAcceptor {
        // All sockets are opened before any is used, since the kernel redistributes clients with each new one.
        let sockets = try self.open(bound.socket, count: dispatchers.count)
        var listeners: [DatagramListener] = []
        for (dispatcher, socket) in zip(dispatchers, sockets) {
            let begun = try await dispatcher.worker.eventLoop.submit {
                dispatcher.worker.datagrams?.startListener(
                    dispatcher.listener,
                    settings: settings,
                    socket: socket,
                    isInherited: bound.socket.isInherited,
                    on: dispatcher.worker,
                    errorLogger: errorLogger
                )
            }.get()
            if let begun { listeners.append(begun) }
        }
        bound.socket.close()
        return DatagramAcceptor(listeners)
    }

    private static func open(_ held: ListeningSocket, count: Int) throws -> [CInt] {
        var sockets: [CInt] = []
        do {
            for _ in 0..<count {
                if held.isInherited {
                    let socket = fcntl(held.descriptor, F_DUPFD_CLOEXEC, 0)
                    guard socket >= 0 else {
                        let address = Endpoint(held.localAddress).text
                        throw ListeningSocket.Failure(address: address, systemCall: "fcntl", errno: errno)
                    }
                    sockets.append(socket)
                } else {
                    sockets.append(try DatagramSocket.open(held.localAddress))
                }
            }
        } catch {
            for socket in sockets { Glibc.close(socket) }
            throw error
        }
        return sockets
    }

    /// Always false, because only this process can close its UDP socket.
    var isBroken: Bool { false }

    func close(settle: () async -> Void) async {
        for listener in self.listeners {
            try? await listener.worker.eventLoop.submit {
                listener.drain(now: NIODeadline.now().uptimeNanoseconds)
            }.get()
        }
    }
}
