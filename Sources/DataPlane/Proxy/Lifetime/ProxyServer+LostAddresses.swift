package import Base
import EventLoops
import NIOCore

extension ProxyServer {
    /// Ends the TCP connections that clients made to addresses which the host no longer has, and returns their number.
    package func dropClients(connectedTo addresses: Set<IPAddress>) async -> Int {
        var count: Int = 0
        for worker in self.workers {
            count += (try? await worker.eventLoop.submit { worker.epollLoop.dropClients(of: addresses) }.get()) ?? 0
        }
        return count
    }
}
