import Base

/// Sanitizes request data for use in spans.
enum SpanSanitizer {
    /// Values are truncated to this many bytes.
    static let maxValueLength = 4_096

    /// Calls `body` with valid UTF-8, because collectors reject a whole request for one invalid byte.
    static func withValidUTF8(_ text: UnsafeRawBufferPointer, _ body: (UnsafeRawBufferPointer) -> Void) {
        guard text.count > self.maxValueLength || text.contains(where: { $0 >= 0x80 }) else {
            body(text)
            return
        }
        // Keep one extra byte, so that truncation is detected.
        var valid = TextSanitizer.truncated(
            String(decoding: text.prefix(self.maxValueLength + 1), as: UTF8.self),
            to: self.maxValueLength
        )
        valid.withUTF8 { body(UnsafeRawBufferPointer($0)) }
    }

    /// Truncates a valid `tracestate` at a member boundary, since a partial member would invalidate all of it.
    static func truncatedTraceState(of state: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        guard state.count > self.maxValueLength else { return state }
        let end = state.prefix(self.maxValueLength + 1).lastIndex(of: UInt8(ascii: ",")) ?? 0
        return UnsafeRawBufferPointer(rebasing: state[..<end])
    }
}
