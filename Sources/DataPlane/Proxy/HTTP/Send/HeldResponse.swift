import EventLoops
import NIOCore

/// Holds a retriable response until the cluster has said whether another backend has a slot for the retry.
///
/// It stands in as the backend connection's delegate and reads nothing more. Afterwards the response is processed again.
final class HeldResponse: ConnectionDelegate {
    /// The backend for the retry; nil if the response is to be forwarded.
    var lease: BackendLease?
    private let upstream: UpstreamConnection
    private var events: [(UpstreamConnection) -> Void] = []

    init(on upstream: UpstreamConnection) {
        self.upstream = upstream
    }

    func hold() {
        self.upstream.transport?.delegate = self
    }

    /// Delivers the held events, once the current call stack has unwound.
    func release() {
        self.upstream.pool.worker.eventLoop.assumeIsolated().execute {
            if self.upstream.transport?.delegate === self { self.upstream.transport?.delegate = self.upstream }
            if self.upstream.exchange != nil { self.upstream.received(ByteBuffer()) }
            for event in self.events { event(self.upstream) }
            self.lease = nil
        }
    }

    func received(_ bytes: ByteBuffer) { self.events.append { $0.received(bytes) } }
    func readCompleted() { self.events.append { $0.readCompleted() } }
    func inputEnded() { self.events.append { $0.inputEnded() } }
    func connectionEnded(_ error: (any Error)?) { self.events.append { $0.connectionEnded(error) } }
}
