import EventLoops
import NIOCore

/// Lets large bodies and tunnels bypass user space, unless a filter, a buffer or a retry needs their bytes.
///
/// Spliced bytes are counted, and an empty read then takes the usual path, which applies limits and timeouts and ends
/// the message.
extension Exchange {
    /// Where the client's next bytes go, if they go straight to the backend.
    var requestTarget: ForwardTarget? {
        let state: ExchangeStateMachine = self.stateMachine
        guard state.request == .receivingBody || state.request == .tunnel, case .attached = state.upstream,
            // ``RequestReplay`` keeps a body that arrives in one read.
            !state.isReplayableIfRefused || state.response != .pending,
            self.connection.input.unprocessedBytes == nil, !self.connection.input.isStalled,
            let backend = self.upstream?.transport
        else { return nil }
        let isObserved: Bool = self.extras?.requestBodyObservers.isEmpty == false
        return ForwardTarget(backend, opaqueBytes: isObserved ? 0 : self.requestBodyReader.opaqueBytes)
    }

    func requestBytesSpliced(_ count: Int) {
        self.requestBodyReader.skip(count)
        self.connection.input.unprocessedBytes = ByteBuffer()
        _ = self.processClientInput()
    }

    /// Where the backend's next bytes go, if they go straight to the client.
    var responseTarget: ForwardTarget? {
        let isTunnel: Bool = self.stateMachine.response == .tunnel
        guard isTunnel || self.stateMachine.response == .receivingBody, self.extras?.responseBuffer == nil,
            self.extras?.bodyFilter == nil, let client = self.connection.connection
        else { return nil }
        // A body that ends with the backend's connection gets chunked framing.
        let isOpaque: Bool =
            isTunnel || !self.responseBodyReader.isCloseDelimited && self.extras?.responseObserver == nil
        return ForwardTarget(client, opaqueBytes: isOpaque ? self.responseBodyReader.opaqueBytes : 0)
    }

    func responseBytesSpliced(_ count: Int, from upstream: UpstreamConnection) {
        self.responseBodyReader.skip(count)
        self.stats.bytesOut &+= UInt64(count)
        self.handleResponseBytes(ByteBuffer(), from: upstream)
    }
}
