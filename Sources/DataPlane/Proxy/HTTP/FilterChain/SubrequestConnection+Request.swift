import EventLoops
import HTTPWire
import NIOCore

extension SubrequestConnection {
    /// Sends a subrequest, which must have `Connection: close`.
    ///
    /// - Parameters:
    ///   - requestHead: The request head. There is no body.
    ///   - client: The client of the main request.
    ///   - listener: The listener that handles the subrequest.
    ///   - trustedHeaders: The forwarding headers of the subrequest that are kept.
    ///   - completion: Called in a later event loop iteration with the response, or nil if it is missing or too large.
    static func send(
        _ requestHead: ByteBuffer,
        for client: ClientConnection,
        through listener: PerLoopListenerState,
        trustedHeaders: TrustedForwardingHeaders = .standard,
        completion: @escaping (ByteBuffer?) -> Void
    ) {
        let worker = client.worker
        let connection = SubrequestConnection(eventLoop: worker.eventLoop, completion: completion)
        let inner = ClientConnection(worker: worker, listener: listener)
        inner.begin(on: connection)
        inner.proxiedClient = nil
        inner.client = client.client
        inner.client.trustedHeaders = trustedHeaders
        inner.client.isFromForwardedHeader = false
        inner.clientAddressString = client.clientAddressString
        inner.received(requestHead)
        inner.readCompleted()
    }
}
