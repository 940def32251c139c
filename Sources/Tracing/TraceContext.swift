/// The trace ID, span ID and flags of a `traceparent` header (W3C Trace Context, level 1).
package struct TraceContext: Sendable, Equatable, BitwiseCopyable {
    /// A trace's id, never zero.
    package struct TraceID: Sendable, Equatable, BitwiseCopyable {
        /// The first eight bytes.
        package var high: UInt64
        package var low: UInt64
    }

    package let trace: TraceID
    /// The span's id, never zero.
    package let span: UInt64
    /// Whether the trace is sampled, and whether its id is random.
    let flags: UInt8

    /// The length of the header value in bytes.
    package static let headerValueLength = 55
    private static let sampledFlag: UInt8 = 1
    private static let knownFlags: UInt8 = 3

    /// Creates a trace context, replacing a zero ID, which is invalid, with 1.
    init(trace: TraceID, span: UInt64, flags: UInt8) {
        self.trace = trace.high | trace.low == 0 ? TraceID(high: 0, low: 1) : trace
        self.span = max(1, span)
        self.flags = flags & Self.knownFlags
    }

    /// Whether the sampled flag is set.
    package var isSampled: Bool { self.flags & Self.sampledFlag != 0 }

    /// Returns the context of a child span in the same trace.
    func child(span: UInt64, isSampled: Bool) -> Self {
        let others = self.flags & ~Self.sampledFlag
        return Self(trace: self.trace, span: span, flags: isSampled ? others | Self.sampledFlag : others)
    }

    // MARK: Header format

    /// Parses a `traceparent` value, or returns nil if it is invalid.
    ///
    /// - Parameter text: The value without surrounding whitespace.
    package init?(_ text: UnsafeRawBufferPointer) {
        let hyphen = UInt8(ascii: "-")
        guard text.count >= Self.headerValueLength, text[2] == hyphen, text[35] == hyphen, text[52] == hyphen,
            let version = Hexadecimal.number(text[0..<2]), version != 0xFF,
            // Later versions may append more fields.
            text.count == Self.headerValueLength || (version > 0 && text[Self.headerValueLength] == hyphen),
            let high = Hexadecimal.number(text[3..<19]), let low = Hexadecimal.number(text[19..<35]),
            let span = Hexadecimal.number(text[36..<52]), let flags = Hexadecimal.number(text[53..<55]),
            high | low != 0, span != 0
        else { return nil }
        self.init(trace: TraceID(high: high, low: low), span: span, flags: UInt8(truncatingIfNeeded: flags))
    }

    /// Calls `body` with the `traceparent` value.
    package func withHeaderValue(_ body: (UnsafeRawBufferPointer) -> Void) {
        withUnsafeTemporaryAllocation(byteCount: Self.headerValueLength, alignment: 1) { text in
            text.initializeMemory(as: UInt8.self, repeating: UInt8(ascii: "-"))
            Hexadecimal.write(0, digits: 2, to: text, at: 0)
            Hexadecimal.write(self.trace.high, digits: 16, to: text, at: 3)
            Hexadecimal.write(self.trace.low, digits: 16, to: text, at: 19)
            Hexadecimal.write(self.span, digits: 16, to: text, at: 36)
            Hexadecimal.write(UInt64(self.flags), digits: 2, to: text, at: 53)
            body(UnsafeRawBufferPointer(text))
        }
    }

    /// The trace ID in hexadecimal, for logs.
    package var traceIDHex: String { Hexadecimal.text(self.trace.high) + Hexadecimal.text(self.trace.low) }

    /// The span ID in hexadecimal, for logs.
    package var spanIDHex: String { Hexadecimal.text(self.span) }
}

/// Parses and formats lowercase hexadecimal.
///
/// Uppercase digits are invalid.
enum Hexadecimal {
    /// Parses up to 16 digits; returns nil if any is invalid.
    static func number(_ digits: Slice<UnsafeRawBufferPointer>) -> UInt64? {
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

    /// Writes the lowest `digits` hexadecimal digits of a number into a buffer.
    static func write(_ number: UInt64, digits: Int, to text: UnsafeMutableRawBufferPointer, at start: Int) {
        var rest = number
        for index in (start..<start + digits).reversed() {
            let value = UInt8(truncatingIfNeeded: rest & 0xF)
            text[index] = value < 10 ? UInt8(ascii: "0") + value : UInt8(ascii: "a") + value - 10
            rest >>= 4
        }
    }

    /// Formats a number as 16 digits.
    static func text(_ number: UInt64) -> String {
        String(unsafeUninitializedCapacity: 16) { text in
            self.write(number, digits: 16, to: UnsafeMutableRawBufferPointer(text), at: 0)
            return 16
        }
    }
}
