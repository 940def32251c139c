/// The user of a stream: it receives the other side's message as text of HTTP/1.1, and keeps the body of the own message.
package protocol MessageStreamUser: AnyObject {
    /// Bytes of the own body that wait for the other side's window.
    var waitingBytes: Int { get }

    /// Keeps more of the other side's message.
    ///
    /// Called while the session works, so it does nothing else; what is to be done follows with ``streamChanged(_:)``.
    func keep(_ text: UnsafeRawBufferPointer)

    /// Moves the first of the waiting bytes into memory, as many as that holds; called while the session works.
    func takeWaiting(into target: UnsafeMutableRawBufferPointer)

    /// Something happened; the session may be used.
    func streamChanged(_ news: StreamNews)
}

/// What happened to a stream since its user was last told.
package struct StreamNews: OptionSet, Sendable {
    package let rawValue: UInt8

    package init(rawValue: UInt8) { self.rawValue = rawValue }

    /// More text was kept.
    package static let text = Self(rawValue: 1)
    /// The other side's message is complete.
    package static let complete = Self(rawValue: 2)
    /// The other side's message is malformed; see ``MessageStream/fault``.
    package static let fault = Self(rawValue: 4)
    /// Some of the waiting body was sent.
    package static let room = Self(rawValue: 8)
    /// The stream is over, and no more events follow.
    package static let closed = Self(rawValue: 16)
    /// The other side takes no streams for other protocols, so nothing was sent.
    package static let noTunnels = Self(rawValue: 32)
}

/// What creates the users of a client's streams.
package protocol StreamSessionUser: AnyObject {
    /// A client's request begins: gives the stream its user.
    ///
    /// Called while the session works, so it does nothing else.
    func user(for stream: MessageStream) -> any MessageStreamUser
}

/// Codes of errors (RFC 9113 section 7).
package struct HTTP2Code: Equatable, Sendable {
    package let rawValue: UInt32

    package init(_ rawValue: UInt32) { self.rawValue = rawValue }

    /// The end of a connection or a stream without an error.
    package static let noError = Self(0)
    /// The other side broke a rule.
    package static let protocolError = Self(1)
    /// Something failed here, or behind it.
    package static let internalError = Self(2)
    /// The other side went on with a stream that it had ended.
    package static let streamClosed = Self(5)
    /// The request was not processed at all.
    package static let refusedStream = Self(7)
    /// Nobody needs the stream any more.
    package static let cancel = Self(8)
    /// The other side makes excessive work.
    package static let enhanceYourCalm = Self(11)
}
