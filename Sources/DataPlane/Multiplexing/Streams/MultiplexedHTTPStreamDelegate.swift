/// Receives a stream's inbound message as HTTP/1.1 bytes and buffers its outbound body.
package protocol MultiplexedHTTPStreamDelegate: AnyObject {
    /// The outbound body bytes waiting for flow control.
    var pendingOutboundBytes: Int { get }

    /// Buffers more of the inbound message.
    ///
    /// Must not call back into the session. Do any other work in ``streamChanged(_:)``.
    func bufferInbound(_ bytes: UnsafeRawBufferPointer)

    /// Fills `target` with the oldest pending outbound bytes.
    ///
    /// Must not call back into the session.
    func drainOutbound(into target: UnsafeMutableRawBufferPointer)

    /// Removes the oldest pending outbound bytes, which the session's owner will send in place of `gap` in its output.
    ///
    /// Returns false if they have to be copied instead. Must not call back into the session.
    func handOverOutbound(for gap: Range<Int>) -> Bool

    /// Handles stream events.
    ///
    /// May call into the session.
    func streamChanged(_ events: StreamEvents)
}

extension MultiplexedHTTPStreamDelegate {
    package func handOverOutbound(for gap: Range<Int>) -> Bool { false }
}

/// The events on a stream since its delegate was last notified.
package struct StreamEvents: OptionSet, Sendable {
    package let rawValue: UInt8

    package init(rawValue: UInt8) { self.rawValue = rawValue }

    /// More inbound bytes were buffered.
    package static let readable = Self(rawValue: 1)
    /// The inbound message is complete.
    package static let inboundMessageComplete = Self(rawValue: 2)
    /// The inbound message is malformed; see ``MultiplexedHTTPStream/violation``.
    package static let malformed = Self(rawValue: 4)
    /// Some of the pending outbound body was sent.
    package static let writable = Self(rawValue: 8)
    /// The stream is closed.
    ///
    /// This is the last event.
    package static let closed = Self(rawValue: 16)
    /// The peer does not support extended CONNECT, so the request was not sent.
    package static let extendedConnectUnsupported = Self(rawValue: 32)
    /// A request such as a GET has arrived, but its head is buffered until it is clear whether a body follows.
    package static let requestHeadBuffered = Self(rawValue: 64)
}

/// Creates the delegates for a server session's streams.
package protocol StreamDelegateFactory: AnyObject {
    /// Returns the delegate for a new client stream.
    ///
    /// Must not call back into the session.
    func makeDelegate(for stream: MultiplexedHTTPStream) -> any MultiplexedHTTPStreamDelegate
}

/// HTTP/2 error codes (RFC 9113 section 7).
package struct HTTP2ErrorCode: Equatable, Sendable {
    package let rawValue: UInt32

    package init(_ rawValue: UInt32) { self.rawValue = rawValue }

    /// NO_ERROR: a graceful close of a connection or stream.
    package static let noError = Self(0)
    /// PROTOCOL_ERROR: the peer violated the protocol.
    package static let protocolError = Self(1)
    /// INTERNAL_ERROR: the proxy or a backend failed.
    package static let internalError = Self(2)
    /// The peer sent a frame on a stream that it had ended.
    package static let streamClosed = Self(5)
    /// REFUSED_STREAM: the request was not processed, so it is safe to retry.
    package static let refusedStream = Self(7)
    /// CANCEL: the stream is no longer needed.
    package static let cancel = Self(8)
    /// ENHANCE_YOUR_CALM: the peer is generating excessive load.
    package static let enhanceYourCalm = Self(11)
}
