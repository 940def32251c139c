import HTTPWire

/// An HTTP/2 or HTTP/3 stream that presents its inbound message to a delegate as HTTP/1.1 bytes.
///
/// This is an abstract base class. Each HTTP version's subclass passes the outbound message to its library.
package class MultiplexedHTTPStream {
    /// The progress of the inbound message.
    enum InboundState {
        /// Waiting for the inbound header section, possibly after a 1xx response.
        ///
        /// Can transition to any other state.
        case section
        /// Receiving the body.
        ///
        /// Can transition to ``complete`` and ``malformed``.
        case body
        case complete
        /// The message is malformed, and further input is discarded.
        case malformed
    }

    /// The progress of the outbound message.
    enum OutboundState {
        /// No part of the outbound message has been written, except 1xx responses.
        ///
        /// Can transition to any other state.
        case pending
        /// The head has been written.
        ///
        /// Can transition to ``complete``.
        case started
        /// The outbound message is fully written, but flow control may still delay sending it.
        case complete
    }

    unowned(unsafe) let owningSession: MultiplexedSession
    /// The receiver of the stream's data and events.
    ///
    /// Set before the stream is used, and cleared when the `closed` event is delivered.
    package var delegate: (any MultiplexedHTTPStreamDelegate)?
    /// The stream's index in its session's `streams` array.
    var indexInSession = 0
    /// The events not yet delivered to the delegate.
    var pendingEvents: StreamEvents = []

    // How much of the inbound message has been received.
    var inboundState = InboundState.section
    private var inboundBodyFraming = InboundBodyFraming.none
    /// The reason the inbound message was rejected, if it was.
    package private(set) var violation: (rule: HeaderSectionError, field: String?)?
    /// The body bytes that the delegate has buffered but not consumed.
    private var unconsumedInboundBytes = 0
    var receiveWindow: StreamReceiveWindow

    /// Whether the method is HEAD, so the response has no body regardless of its headers.
    var isHeadRequest = false
    package internal(set) var isGRPC = false
    /// Whether this is an extended CONNECT (RFC 8441), for which any 2xx status opens a tunnel.
    package private(set) var isExtendedConnect = false
    /// The Sec-WebSocket-Key that the proxy generated for the backend handshake, if any.
    package private(set) var webSocketKey: WebSocketKey?
    /// The upgrade requested from the backend, if any.
    var upgradeRequest: UpgradeRequest?
    /// Whether the stream is a tunnel for another protocol.
    package internal(set) var isTunnel = false

    /// The names of headers received as never-indexed.
    ///
    /// Intermediaries must preserve that flag (RFC 7541 section 6.2.3), so outbound headers with these names get it
    /// too.
    package var sensitiveHeaderNames: [[UInt8]] = []

    // How much of the outbound message has been written.
    var outboundState = OutboundState.pending
    var requestParser = OutboundRequestParser()
    /// The part of the response body that has yet to be written.
    var remainingResponseBody: OutboundBodyFraming = .none
    /// The serialized trailers to send after the body.
    var trailers: [UInt8]?
    /// Whether the whole outbound message, including its end, has been passed to the HTTP/2 or HTTP/3 library.
    package internal(set) var isOutboundMessageSent = false
    /// Whether the proxy has closed this stream's tunnel, and whether the tunnel was aborted.
    var (isTunnelEnded, isTunnelAborted) = (false, false)
    /// The error code for resetting the stream after its output is flushed; nil derives it from the stream's state.
    var pendingResetCode: HTTP2ErrorCode?
    /// Whether the HTTP/2 or HTTP/3 library has run out of outbound body data and waits to be resumed.
    var isAwaitingOutboundBody = false
    /// The call's gRPC status; nil while it is not known.
    package internal(set) var grpcStatus: Int?
    /// Whether the stream is closed or has been reset.
    package internal(set) var isClosedOrReset = false
    /// The error code with which the HTTP/2 or HTTP/3 library closed the stream; nil while it is open.
    package internal(set) var closeErrorCode: HTTP2ErrorCode?

    init(of owner: MultiplexedSession) {
        self.owningSession = owner
        self.receiveWindow = StreamReceiveWindow(size: owner.initialStreamWindow)
    }

    // MARK: Subclass hooks

    /// Sends a request head.
    ///
    /// Client sessions only.
    func writeRequest(_ bytes: UnsafeRawBufferPointer) -> WriteResult { .malformed }

    /// Sends the headers of an interim response.
    func submitInterimResponse(_ headerList: OutboundHeaderList) { preconditionFailure("abstract") }

    /// Sends the headers of the final response.
    ///
    /// The HTTP/2 or HTTP/3 library reads the body later through a callback.
    func submitResponse(_ headerList: OutboundHeaderList, hasBody: Bool) { preconditionFailure("abstract") }

    /// Called when the outbound message has been fully written.
    func outboundMessageEnded() {}

    /// Notifies the HTTP/2 or HTTP/3 library that more body data is available.
    func resumeOutboundBody() { preconditionFailure("abstract") }

    /// Returns consumed body bytes to the stream's flow control window.
    ///
    /// The connection window is replenished on arrival, so a slow backend stalls only its own stream.
    func replenishReceiveWindow(consumedBytes count: Int) { preconditionFailure("abstract") }

    /// Returns `count` consumed body bytes to the stream's flow control window and resizes the window by `change`
    /// bytes, which is at least `-count`.
    func replenishReceiveWindow(consumedBytes count: Int, resizingWindowBy change: Int) {
        preconditionFailure("abstract")
    }

    /// Resets the stream immediately.
    ///
    /// Client sessions only.
    func resetNow(_ code: HTTP2ErrorCode) { preconditionFailure("abstract") }

    /// Whether flow control allows sending at least one body byte.
    var hasSendWindow: Bool { true }

    // MARK: The inbound message

    /// Whether the final header section has yet to arrive.
    var isAwaitingHead: Bool { self.inboundState == .section }

    /// Records the name of a header that arrived with the HPACK or QPACK never-indexed flag.
    func recordSensitiveHeader(_ name: UnsafeRawBufferPointer) {
        // Stop recording names at the header count limit, since a message that exceeds it is rejected anyway.
        guard self.sensitiveHeaderNames.count < self.owningSession.headLimits.headerCount else { return }
        self.sensitiveHeaderNames.append(Array(name))
    }

    /// Handles a client's request head.
    func requestArrived(_ metadata: RequestHeaderSection.Metadata, head: UnsafeRawBufferPointer, endsStream: Bool) {
        self.isHeadRequest = metadata.isHeadRequest
        // Never treat extended CONNECT as gRPC: a gRPC error has status 200, which the client would mistake for an open
        // tunnel.
        self.isGRPC = metadata.isGRPC && !metadata.isExtendedConnect
        self.isExtendedConnect = metadata.isExtendedConnect
        self.webSocketKey = metadata.webSocketKey
        self.beginInboundMessage(head, metadata.body, endsStream: endsStream)
    }

    /// Handles a backend's interim or final response head.
    func responseArrived(
        head: UnsafeRawBufferPointer,
        inboundBodyFraming: InboundBodyFraming,
        isFinal: Bool,
        endsStream: Bool
    ) {
        if isFinal {
            self.beginInboundMessage(head, inboundBodyFraming, endsStream: endsStream)
        } else {
            self.delegate?.bufferInbound(head)
            self.enqueueEvents(.readable)
        }
    }

    private func beginInboundMessage(
        _ head: UnsafeRawBufferPointer,
        _ bodyFraming: InboundBodyFraming,
        endsStream: Bool
    ) {
        self.delegate?.bufferInbound(head)
        self.inboundBodyFraming = bodyFraming
        // In a client session, the tunnel starts when the response accepts it.
        if !self.owningSession.isServer { self.isTunnel = bodyFraming == .tunnel }
        self.inboundState = endsStream ? .complete : .body
        self.enqueueEvents(endsStream ? [.readable, .inboundMessageComplete] : .readable)
    }

    /// Handles the end of a header or trailer section.
    func headerSectionEnded(_ section: HeaderSection, endsStream: Bool) {
        do throws(HeaderSection.Violation) {
            try section.deliverIfValid(to: self, endsStream: endsStream)
        } catch {
            self.reject(error)
        }
    }

    /// Handles the peer ending the stream after the body.
    func bodyEnded() {
        do throws(HeaderSectionError) {
            try self.messageEnded(trailers: nil)
        } catch {
            self.reject(HeaderSection.Violation(rule: error, header: nil))
        }
    }

    /// Handles a chunk of body data.
    func dataArrived(_ data: UnsafeRawBufferPointer) {
        guard self.inboundState == .body, let delegate = self.delegate else {
            if self.inboundState == .section {
                self.reject(HeaderSection.Violation(rule: .missingPseudoHeader, header: nil))
            }
            self.replenishReceiveWindow(consumedBytes: data.count)
            return
        }
        do throws(HeaderSectionError) {
            try self.inboundBodyFraming.append(data, to: delegate)
            self.unconsumedInboundBytes += data.count
            self.enqueueEvents(.readable)
        } catch {
            self.replenishReceiveWindow(consumedBytes: data.count)
            self.reject(HeaderSection.Violation(rule: error, header: nil))
        }
    }

    /// Ends the inbound message with optional serialized `trailers`.
    ///
    /// Throws if it is incomplete.
    func messageEnded(trailers: UnsafeRawBufferPointer?) throws(HeaderSectionError) {
        guard self.inboundState == .body, let delegate = self.delegate else {
            if self.inboundState == .section { throw .missingPseudoHeader }
            return
        }
        try self.inboundBodyFraming.end(trailers: trailers, to: delegate)
        self.inboundState = .complete
        self.enqueueEvents([.readable, .inboundMessageComplete])
    }

    /// Marks the inbound message as malformed and ignores the rest of it.
    func reject(_ violation: HeaderSection.Violation) {
        guard self.inboundState != .malformed else { return }
        self.inboundState = .malformed
        self.violation = (violation.rule, violation.header)
        self.enqueueEvents(.malformed)
    }

    /// Whether all of Content-Length has arrived, even if the stream has not ended.
    package var hasReceivedFullBody: Bool {
        self.inboundState == .complete || (self.inboundState == .body && self.inboundBodyFraming.isComplete)
    }

    /// Whether more data followed a body that had reached its Content-Length, and so looks complete to the delegate.
    package var hasExcessBody: Bool {
        self.inboundBodyFraming == .length(0) && self.violation?.rule == .malformedLength
    }

    /// Whether the inbound message has ended.
    package var isInboundMessageComplete: Bool { self.inboundState == .complete }

    /// Replenishes the flow control window after the delegate has consumed all buffered body bytes.
    package func inboundBytesConsumed() {
        let count = self.unconsumedInboundBytes
        self.unconsumedInboundBytes = 0
        guard count > 0, self.inboundState == .body, !self.isClosedOrReset else { return }
        let change = self.receiveWindow.resize(afterConsuming: count, in: self.owningSession)
        if change == 0 {
            self.replenishReceiveWindow(consumedBytes: count)
        } else {
            self.replenishReceiveWindow(consumedBytes: count, resizingWindowBy: change)
        }
    }

    func enqueueEvents(_ events: StreamEvents) { self.owningSession.enqueueEvents(self, events) }
}
