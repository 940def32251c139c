import HTTPWire
import NIOCore

/// One attempt to get a response from one backend, with its connection, its partial response and its ``BackendLease``.
///
/// Attempts are independent. An exchange has two at once while hedging (``RequestHedging``).
struct UpstreamAttempt: ~Copyable {
    let lease: BackendLease
    /// The backend connection, set when connecting starts and nil once it closes.
    var connection: UpstreamConnection?
    /// When the request, or its last body byte, was sent to the backend, in monotonic nanoseconds.
    ///
    /// It is 0 until then.
    var requestSentAt: UInt64 = 0
    /// Whether bytes have been written to the backend connection but not yet flushed.
    var needsFlush = false
    /// Buffered response bytes that form an incomplete head or line.
    var unparsedBytes: ByteBuffer?
    /// The position at which parsing of an incomplete response head resumes.
    var headScanProgress = HeadScanProgress()

    init(_ lease: consuming BackendLease) { self.lease = lease }

    var backend: PerLoopBackendState { self.lease.backend }

    /// Ends the attempt after a complete response.
    ///
    /// If the connection is kept alive, the client's next request waits until it is back in the pool.
    consuming func end(for client: ClientConnection, keepAlive: Bool, now: UInt64) {
        guard let connection = self.connection else { return }
        if keepAlive, connection.spooledBodyOffset == nil {
            client.pauseUntilBackendConnectionReleased()
            connection.returnToPoolAfterExchange(notifying: client, self.lease, now: now)
        } else {
            connection.close(releasing: self.lease)
        }
    }

    /// Cancels the attempt and closes its connection.
    ///
    /// A connection that is still connecting is kept for another exchange.
    consuming func abandon(isConnecting: Bool = false) {
        guard let connection = self.connection else { return }
        connection.exchange = nil
        if !isConnecting { connection.close(releasing: self.lease) }
    }

    /// Ends the attempt and discards its response, so that the connection can be reused.
    ///
    /// `rest` is the data already received after `head`.
    consuming func discardResponse(_ head: ResponseHead, rest: ByteBuffer, now: UInt64) {
        guard let connection = self.connection else { return }
        let drainer: ResponseDrainer? = connection.spooledBodyOffset == nil ? ResponseDrainer(head) : nil
        connection.discardResponse(drainer, receivedBody: rest, self.lease, now: now)
    }
}
