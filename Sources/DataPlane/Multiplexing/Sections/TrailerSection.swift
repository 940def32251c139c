import HTTPWire

/// Translates a trailer section into the trailer lines of a chunked body.
final class TrailerSection: HeaderSection {
    private var trailerBuffer = ReusableByteBuffer()
    /// The gRPC status trailers, which are forwarded alone if the section is too large.
    private var grpcStatusTrailers = ReusableByteBuffer(capacity: 256)
    /// The number of trailers received, and the limit.
    private var (count, maxCount) = (0, 0)

    /// The maximum length in bytes of a forwarded `grpc-message` if the trailers exceed their size limit.
    private static let maxGRPCMessageLength = 4_096

    func begin(_ limits: HeadLimits) {
        self.begin(sizeLimit: limits.headerSize)
        self.trailerBuffer.clear()
        self.grpcStatusTrailers.clear()
        (self.count, self.maxCount) = (0, limits.headerCount)
    }

    override func add(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) throws(HeaderSectionError) {
        guard name.first != UInt8(ascii: ":") else { throw .misplacedPseudoHeader }
        guard try KnownHeader(checking: name, value) != .te else { throw .connectionSpecificHeader }
        self.count += 1
        if self.trailerBuffer.count < self.sizeLimit { self.trailerBuffer.appendHeaderLine(name, value) }
        if name.equals("grpc-status") || name.equals("grpc-message") {
            self.grpcStatusTrailers.appendHeaderLine(name, Self.truncatedGRPCMessage(value))
        }
    }

    /// Truncates a `grpc-message` value without splitting a percent escape.
    private static func truncatedGRPCMessage(_ message: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        guard message.count > self.maxGRPCMessageLength else { return message }
        let start = message.prefix(self.maxGRPCMessageLength)
        let cut = start.suffix(2).lastIndex(of: UInt8(ascii: "%")) ?? start.endIndex
        return UnsafeRawBufferPointer(rebasing: start[..<cut])
    }

    override func deliver(to stream: MultiplexedHTTPStream, endsStream: Bool) throws(HeaderSectionError) {
        guard endsStream else { throw .unfinishedTrailers }
        // The final CRLF counts towards the trailer size limit.
        let isTooLong = self.count > self.maxCount || self.trailerBuffer.count + 2 > self.sizeLimit
        try stream.messageEnded(
            trailers: isTooLong && self.grpcStatusTrailers.count > 0
                ? self.grpcStatusTrailers.bytes : self.trailerBuffer.bytes
        )
    }
}
