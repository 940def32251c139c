import HTTPWire
import NIOCore

/// One attempt to have a request answered by one backend: the slot there, the connection, and what has arrived of the answer.
///
/// Attempts know nothing of each other. An exchange may have two at a time, which is a hedge (``Hedge``).
struct Attempt: ~Copyable {
    let lease: Lease
    /// The connection, from when it is being opened; nil once it is gone.
    var connection: UpstreamHandler?
    /// When the request, or the last of it, was sent, in nanoseconds of the monotonic clock; 0 before.
    var sent: UInt64 = 0
    /// Whether bytes for the backend wait for a flush.
    var needsFlush = false
    /// Bytes of the answer that wait for the rest of a head or of a line.
    var tail: ByteBuffer?
    /// How far an incomplete head was scanned.
    var progress = HeadProgress()

    init(_ lease: consuming Lease) { self.lease = lease }

    var backend: LoopBackend { self.lease.backend }

    /// Ends the attempt, whose answer is complete.
    ///
    /// - Parameters:
    ///   - client: The client of the request; its next request waits for the connection where that is kept.
    ///   - keepsConnection: Whether the connection may serve another request.
    ///   - now: The time.
    consuming func end(for client: ClientConnection, keepsConnection: Bool, now: UInt64) {
        guard let connection = self.connection else { return }
        if keepsConnection {
            client.awaitBackend()
            connection.exchangeEnded(client, self.lease, now: now)
        } else {
            connection.close()
        }
    }

    /// Gives the attempt up: the rest of its answer is not needed, and its connection is closed.
    ///
    /// `isConnecting`: Whether the connection is still being opened; then it is kept for another exchange.
    consuming func abandon(isConnecting: Bool = false) {
        guard let connection = self.connection else { return }
        connection.exchange = nil
        if !isConnecting { connection.close() }
    }

    /// Ends the attempt without using its answer; the connection reads the rest, and may serve other exchanges afterwards.
    ///
    /// - Parameters:
    ///   - head: The answer's head.
    ///   - rest: What has arrived behind the head.
    ///   - now: The time.
    consuming func leave(_ head: ResponseHead, rest: ByteBuffer, now: UInt64) {
        guard let connection = self.connection else { return }
        connection.leave(UnwantedAnswer(head), rest: rest, self.lease, now: now)
    }
}
