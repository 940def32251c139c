package import HTTPWire

/// Compresses one body after another, a piece at a time.
///
/// It does no I/O: the caller decides when how much work is done.
package protocol BodyEncoder: AnyObject {
    var coding: ContentCoding { get }
    /// Bytes of memory that it holds.
    var heldBytes: Int { get }

    /// Compresses bytes as far as there is room for the result.
    ///
    /// - Parameters:
    ///   - input: The next bytes of the body.
    ///   - purpose: Whether the encoder may keep some of them back.
    ///   - output: The memory for the result; never empty.
    /// - Returns: How much was done. Unless that is all, the rest of the input has to be passed again with the same purpose.
    func encode(
        _ input: UnsafeRawBufferPointer,
        _ purpose: EncodingPurpose,
        into output: UnsafeMutableRawBufferPointer
    ) -> EncodingStep

    /// Begins another body, whether the last one was completed or not; false when that is not possible.
    func begin() -> Bool
}

/// Whether an encoder may keep some of the bytes back.
package enum EncodingPurpose: Sendable {
    /// It may, since more bytes follow soon.
    case more
    /// It may not: the receiver is to get all bytes that were passed so far.
    case flush
    /// The body ends with these bytes.
    case end
}

/// The result of one step of an encoder.
package struct EncodingStep: Equatable, Sendable {
    /// Bytes of the input that were used.
    package var read: Int
    /// Bytes that were written.
    package var written: Int
    package var isDone: Bool
}
