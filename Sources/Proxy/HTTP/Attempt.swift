import HTTPWire
import NIOCore

/// One attempt to get a response from one backend: the lease, the connection and the partial response.
///
/// Attempts are independent. An exchange has two at once while hedging (``Hedge``).
struct Attempt: ~Copyable {
    let lease: Lease
    /// The backend connection, set when connecting starts and nil once it closes.
    var connection: UpstreamHandler?
    /// When the request or its last byte was sent, in monotonic nanoseconds; 0 until then.
    var requestSentAt: UInt64 = 0
    /// Whether bytes for the backend wait for a flush.
    var needsFlush = false
    /// Buffered response bytes that form an incomplete head or line.
    var unparsedBytes: ByteBuffer?
    /// The position at which parsing of an incomplete response head resumes.
    var headScanProgress = HeadScanProgress()

    init(_ lease: consuming Lease) { self.lease = lease }

    var backend: LoopBackend { self.lease.backend }

    /// Ends the attempt after a complete response.
    ///
    /// If the connection is kept alive, the client's next request waits until it is back in the pool.
    consuming func end(for client: ClientConnection, keepsConnection: Bool, now: UInt64) {
        guard let connection = self.connection else { return }
        if keepsConnection {
            client.awaitBackendRelease()
            connection.exchangeEnded(client, self.lease, now: now)
        } else {
            connection.close()
        }
    }

    /// Cancels the attempt and closes its connection.
    ///
    /// A connection that is still connecting is kept for another exchange.
    consuming func abandon(isConnecting: Bool = false) {
        guard let connection = self.connection else { return }
        connection.exchange = nil
        if !isConnecting { connection.close() }
    }

    /// Ends the attempt and discards its response, so that the connection can be reused.
    ///
    /// `rest` is the data already received after `head`.
    consuming func discardResponse(_ head: ResponseHead, rest: ByteBuffer, now: UInt64) {
        guard let connection = self.connection else { return }
        connection.discardResponse(ResponseDrainer(head), rest: rest, self.lease, now: now)
    }
}
