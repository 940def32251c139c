/// Finds the ClientHello at the beginning of what a client sends, in however many records and pieces it comes.
///
/// All work is done once: a client that sends single bytes costs no more than one that sends all of them.
package struct ClientHelloReader: Sendable {
    package enum Outcome: Equatable, Sendable {
        /// More are needed; what is there may be a ClientHello.
        case incomplete
        case complete(ClientHello)
        /// There will never be a usable one: the client speaks no TLS, or sends what no server understands.
        case absent
    }

    /// Bytes of a ClientHello at most, those of its header not counted: BoringSSL, and so most of the web, takes no longer one.
    package static let lengthMax = 16_384
    /// Bytes that are looked at, so that nobody can send one for ever in tiny records.
    package static let bytesMax = 2 * lengthMax

    /// The lengths of the headers of a record, and of a handshake message.
    private static let recordHeader = 5
    private static let messageHeader = 4

    /// Where the next record begins.
    private var position = 0
    /// The handshake message, as far as it is there.
    private var message: [UInt8] = []

    /// A reader that has seen nothing.
    package init() {}

    /// Looks at all that has come so far; call it again with the same bytes and more after `.incomplete`.
    package mutating func read(_ bytes: UnsafeRawBufferPointer) -> Outcome {
        while position < bytes.count {
            // A handshake record of any version of TLS: 22, 3, and a minor number that says nothing.
            guard bytes[position] == 22, bytes.count == position + 1 || bytes[position + 1] == 3 else { return .absent }
            guard bytes.count >= position + Self.recordHeader else { return .incomplete }
            let length = Int(bytes[position + 3]) << 8 | Int(bytes[position + 4])
            let (start, end) = (position + Self.recordHeader, position + Self.recordHeader + length)
            guard length > 0, length <= Self.lengthMax, end <= Self.bytesMax else { return .absent }
            guard bytes.count >= end else { return .incomplete }
            message += bytes[start..<end]
            position = end
            if let outcome = outcome() { return outcome }
        }
        return .incomplete
    }

    /// What the message says; nil while it is not whole.
    private func outcome() -> Outcome? {
        guard message.first == 1 else { return .absent }
        guard message.count >= Self.messageHeader else { return nil }
        let length = Int(message[1]) << 16 | Int(message[2]) << 8 | Int(message[3])
        guard length <= Self.lengthMax else { return .absent }
        let end = Self.messageHeader + length
        guard message.count >= end else { return nil }
        let hello = message.withUnsafeBytes {
            ClientHello(body: UnsafeRawBufferPointer(rebasing: $0[Self.messageHeader..<end]))
        }
        return hello.map(Outcome.complete) ?? .absent
    }
}
