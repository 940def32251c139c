package import HTTPWire

/// What a server allows the clients of its HTTP/3 connections.
package struct HTTP3Configuration: Sendable {
    /// Limits of header and trailer sections, as text.
    let headLimits: HeadLimits
    /// Streams that a client may have open at a time.
    let streams: Int
    /// In nanoseconds.
    let timeouts: (handshake: UInt64, idle: UInt64)
    let asksForCertificate: Bool

    /// Bytes that may be on their way on all streams together; they are granted again as soon as they arrive.
    static let connectionWindow = 1 << 20
    /// Bytes of answers that wait for a client's acknowledgement, beyond one piece for each stream: 40 MB a second at a round trip
    /// of 100 ms.
    static let unacknowledgedMax = 4 << 20
    /// IDs of a connection at a time: a client gets eight, and a new one for each that it retires; these are kept for a while.
    static let idsMax = 64
    /// Streams that a client may reset in all before it has begun a request on them: the library may keep memory for each.
    static let unusedStreamsMax = 1_000

    package init(
        serving limits: HeadLimits,
        streams: Int,
        timeouts: (handshake: UInt64, idle: UInt64),
        asksForCertificate: Bool
    ) {
        self.headLimits = limits
        self.streams = streams
        self.timeouts = timeouts
        self.asksForCertificate = asksForCertificate
    }

    /// Bytes of a section beyond which its connection ends; a shorter one that is too long gets an answer.
    ///
    /// One byte on the wire can stand for a field of 4 KiB, which has to be checked each time.
    var abusiveSectionSize: Int { 4 * self.headLimits.sectionSize }
}

/// Codes of errors (RFC 9114 section 8.1).
enum HTTP3Code: UInt64 {
    case noError = 0x100
    case internalError = 0x102
    case excessiveLoad = 0x107
    case requestRejected = 0x10B
    case requestCancelled = 0x10C
    case messageError = 0x10E

    /// The code that says the same as one of HTTP/2.
    init(_ code: HTTP2Code) {
        switch code {
        case .noError: self = .noError
        case .protocolError: self = .messageError
        case .refusedStream: self = .requestRejected
        case .cancel: self = .requestCancelled
        case .enhanceYourCalm: self = .excessiveLoad
        default: self = .internalError
        }
    }
}
