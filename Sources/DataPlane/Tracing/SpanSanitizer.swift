import Base

/// Sanitizes request data for use in spans.
enum SpanSanitizer {
    /// The maximum length of a span attribute value in bytes; longer values are truncated.
    static let maxValueLength = 4_096

    /// Calls `body` with valid UTF-8, because collectors reject a whole request for one invalid byte.
    static func withValidUTF8(_ text: UnsafeRawBufferPointer, _ body: (UnsafeRawBufferPointer) -> Void) {
        guard text.count > self.maxValueLength || text.contains(where: { $0 >= 0x80 }) else {
            body(text)
            return
        }
        // Decode one byte beyond the limit, so that `truncated` detects an overlong value.
        var valid = TextSanitizer.truncated(
            String(decoding: text.prefix(self.maxValueLength + 1), as: UTF8.self),
            to: self.maxValueLength
        )
        valid.withUTF8 { body(UnsafeRawBufferPointer($0)) }
    }

    /// Truncates a valid `tracestate` header between list entries, since a partial entry would invalidate the whole header.
    static func truncatedTraceState(of state: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        guard state.count > self.maxValueLength else { return state }
        let end = state.prefix(self.maxValueLength + 1).lastIndex(of: UInt8(ascii: ",")) ?? 0
        return UnsafeRawBufferPointer(rebasing: state[..<end])
    }
}
