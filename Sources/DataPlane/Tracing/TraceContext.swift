/// The trace ID, span ID and flags of a `traceparent` header (W3C Trace Context, level 1).
package struct TraceContext: Sendable, Equatable, BitwiseCopyable {
    /// A 128-bit trace ID, which is never zero.
    package struct TraceID: Sendable, Equatable, BitwiseCopyable {
        /// The first eight bytes of the trace ID.
        package var high: UInt64
        package var low: UInt64
    }

    package let traceID: TraceID
    /// The span ID, which is never zero.
    package let spanID: UInt64
    /// The W3C trace flags, with one bit for a sampled trace and one for a random trace ID.
    let flags: UInt8

    /// The length of a `traceparent` header value, in bytes.
    package static let headerValueLength = 55
    private static let sampledFlag: UInt8 = 1
    private static let knownFlags: UInt8 = 3

    /// Creates a trace context, replacing a zero ID, which is invalid, with 1.
    init(traceID: TraceID, spanID: UInt64, flags: UInt8) {
        self.traceID = traceID.high | traceID.low == 0 ? TraceID(high: 0, low: 1) : traceID
        self.spanID = max(1, spanID)
        self.flags = flags & Self.knownFlags
    }

    /// Whether the sampled flag is set.
    package var isSampled: Bool { self.flags & Self.sampledFlag != 0 }

    /// Returns the context of a child span in the same trace.
    func child(spanID: UInt64, isSampled: Bool) -> Self {
        let others = self.flags & ~Self.sampledFlag
        return Self(traceID: self.traceID, spanID: spanID, flags: isSampled ? others | Self.sampledFlag : others)
    }

    // MARK: Header format

    /// Parses a `traceparent` value, or returns nil if it is invalid.
    ///
    /// - Parameter text: The value without surrounding whitespace.
    package init?(_ text: UnsafeRawBufferPointer) {
        let hyphen = UInt8(ascii: "-")
        guard text.count >= Self.headerValueLength, text[2] == hyphen, text[35] == hyphen, text[52] == hyphen,
            let version = Hexadecimal.parse(text[0..<2]), version != 0xFF,
            // A `traceparent` version above 0 may have additional fields.
            text.count == Self.headerValueLength || (version > 0 && text[Self.headerValueLength] == hyphen),
            let high = Hexadecimal.parse(text[3..<19]), let low = Hexadecimal.parse(text[19..<35]),
            let spanID = Hexadecimal.parse(text[36..<52]), let flags = Hexadecimal.parse(text[53..<55]),
            high | low != 0, spanID != 0
        else { return nil }
        self.init(traceID: TraceID(high: high, low: low), spanID: spanID, flags: UInt8(truncatingIfNeeded: flags))
    }

    /// Calls `body` with the `traceparent` value.
    package func withHeaderValue(_ body: (UnsafeRawBufferPointer) -> Void) {
        withUnsafeTemporaryAllocation(byteCount: Self.headerValueLength, alignment: 1) { text in
            text.initializeMemory(as: UInt8.self, repeating: UInt8(ascii: "-"))
            Hexadecimal.write(0, digitCount: 2, to: text, at: 0)
            Hexadecimal.write(self.traceID.high, digitCount: 16, to: text, at: 3)
            Hexadecimal.write(self.traceID.low, digitCount: 16, to: text, at: 19)
            Hexadecimal.write(self.spanID, digitCount: 16, to: text, at: 36)
            Hexadecimal.write(UInt64(self.flags), digitCount: 2, to: text, at: 53)
            body(UnsafeRawBufferPointer(text))
        }
    }

    /// The trace ID in hexadecimal, for logs.
    package var traceIDHex: String { Hexadecimal.format(self.traceID.high) + Hexadecimal.format(self.traceID.low) }

    /// The span ID in hexadecimal, for logs.
    package var spanIDHex: String { Hexadecimal.format(self.spanID) }
}

/// Parses and formats lowercase hexadecimal.
///
/// Uppercase digits are invalid.
enum Hexadecimal {
    /// Parses up to 16 lowercase hexadecimal digits; nil if any is invalid.
    static func parse(_ digits: Slice<UnsafeRawBufferPointer>) -> UInt64? {
        var number: UInt64 = 0
        for digit in digits {
            let value: UInt8
            switch digit {
            case UInt8(ascii: "0")...UInt8(ascii: "9"): value = digit - UInt8(ascii: "0")
            case UInt8(ascii: "a")...UInt8(ascii: "f"): value = digit - UInt8(ascii: "a") + 10
            default: return nil
            }
            number = number << 4 | UInt64(value)
        }
        return number
    }

    /// Writes the lowest `digitCount` hexadecimal digits of a number into a buffer.
    static func write(_ number: UInt64, digitCount: Int, to buffer: UnsafeMutableRawBufferPointer, at offset: Int) {
        var rest = number
        for index in (offset..<offset + digitCount).reversed() {
            let value = UInt8(truncatingIfNeeded: rest & 0xF)
            buffer[index] = value < 10 ? UInt8(ascii: "0") + value : UInt8(ascii: "a") + value - 10
            rest >>= 4
        }
    }

    /// Formats a number as 16 hexadecimal digits.
    static func format(_ number: UInt64) -> String {
        String(unsafeUninitializedCapacity: 16) { text in
            self.write(number, digitCount: 16, to: UnsafeMutableRawBufferPointer(text), at: 0)
            return 16
        }
    }
}
