/// Reassembles the ClientHello from any number of TLS records and reads.
///
/// Parsing is incremental, so a client that sends one byte at a time causes no extra work.
package struct ClientHelloReader: Sendable {
    package enum Outcome: Equatable, Sendable {
        /// The input is valid so far, but more bytes are needed.
        case incomplete
        case complete(ClientHello)
        /// The input is not TLS, or the ClientHello is malformed.
        case absent
    }

    /// The maximum ClientHello size in bytes, excluding the handshake header.
    ///
    /// BoringSSL, which serves much of the web, has the same limit.
    package static let maxClientHelloLength = 16_384
    /// The maximum number of bytes read while waiting for a ClientHello, which stops an endless stream of tiny TLS
    /// records.
    package static let maxInputBytes = 2 * maxClientHelloLength

    /// The header sizes of a TLS record and of a handshake message, in bytes.
    private static let recordHeaderLength = 5
    private static let handshakeHeaderLength = 4

    /// The input offset of the next TLS record.
    private var position = 0
    /// The handshake message received so far.
    private var message: [UInt8] = []

    package init() {}

    /// Processes all bytes received so far.
    ///
    /// After `.incomplete`, call again with more bytes appended.
    package mutating func read(_ bytes: UnsafeRawBufferPointer) -> Outcome {
        while position < bytes.count {
            // A handshake record has type 22 and major version 3. The minor version is ignored.
            guard bytes[position] == 22, bytes.count == position + 1 || bytes[position + 1] == 3 else { return .absent }
            guard bytes.count >= position + Self.recordHeaderLength else { return .incomplete }
            let length = Int(bytes[position + 3]) << 8 | Int(bytes[position + 4])
            let (start, end) = (position + Self.recordHeaderLength, position + Self.recordHeaderLength + length)
            guard length > 0, length <= Self.maxClientHelloLength, end <= Self.maxInputBytes else { return .absent }
            guard bytes.count >= end else { return .incomplete }
            message += bytes[start..<end]
            position = end
            if let outcome = parseBufferedMessage() { return outcome }
        }
        return .incomplete
    }

    /// Parses the buffered message; nil while it is incomplete.
    private func parseBufferedMessage() -> Outcome? {
        guard message.first == 1 else { return .absent }
        guard message.count >= Self.handshakeHeaderLength else { return nil }
        let length = Int(message[1]) << 16 | Int(message[2]) << 8 | Int(message[3])
        guard length <= Self.maxClientHelloLength else { return .absent }
        let end = Self.handshakeHeaderLength + length
        guard message.count >= end else { return nil }
        let hello = message.withUnsafeBytes {
            ClientHello(body: UnsafeRawBufferPointer(rebasing: $0[Self.handshakeHeaderLength..<end]))
        }
        return hello.map(Outcome.complete) ?? .absent
    }
}
