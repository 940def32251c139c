package import HTTPWire

/// A reusable streaming compressor for response bodies.
///
/// It does no I/O, so the caller controls how much work is done and when.
package protocol BodyEncoder: AnyObject {
    var coding: ContentCoding { get }
    /// The encoder's memory footprint in bytes.
    var memoryFootprintBytes: Int { get }

    /// Compresses as much input as fits in `output`.
    ///
    /// - Parameters:
    ///   - input: The next bytes of the body.
    ///   - mode: Whether the encoder may buffer input.
    ///   - output: A non-empty output buffer.
    /// - Returns: The progress. Until it is done, call again with the remaining input and the same mode.
    func encode(
        _ input: UnsafeRawBufferPointer,
        _ mode: CompressionFlushMode,
        into output: UnsafeMutableRawBufferPointer
    ) -> CompressionProgress

    /// Resets the encoder for a new body, even in the middle of one.
    ///
    /// Returns false on failure.
    func reset() -> Bool
}

/// Whether an encoder may buffer its input.
package enum CompressionFlushMode: Sendable {
    /// Buffering is allowed, because more input follows soon.
    case more
    /// The encoder must flush all input received so far to its output.
    case flush
    /// This is the last input, so the encoder must finish the compressed stream.
    case end
}

/// The result of one step of an encoder.
package struct CompressionProgress: Equatable, Sendable {
    /// The number of input bytes consumed.
    package var bytesRead: Int
    /// The number of output bytes written.
    package var bytesWritten: Int
    package var isDone: Bool
}
