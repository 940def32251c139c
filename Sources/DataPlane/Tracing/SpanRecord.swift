/// The span of a request in progress.
///
/// Its data is kept as encoded OTLP protobuf. An unsampled span has only IDs and allocates nothing.
package struct SpanRecord: Sendable {
    package let context: TraceContext
    /// Whether the `tracestate` that the client has sent applies to this span.
    package let keepsTraceState: Bool
    /// The matched route's path patterns, used in the span name; empty if they are unknown.
    package var routePathPatterns = ""
    /// The encoded fields of the `Span` message; nil if the span is unsampled or has ended.
    private var encodedFields: [UInt8]?

    /// The initial size in bytes of a span's encoding buffer, enough for most spans.
    private static let initialBufferBytes = 1_000
    /// OTLP's SPAN_KIND_SERVER.
    private static let serverSpanKind = 2
    /// The OTLP span flags HAS_IS_REMOTE and IS_REMOTE, which indicate that the parent span belongs to another process.
    private static let remoteParentFlags: UInt32 = 0x300

    /// Starts a span.
    ///
    /// - Parameters:
    ///   - context: The span's trace context.
    ///   - parent: The client's span, or nil for a root span.
    ///   - state: The `tracestate` value, if one applies.
    package init(_ context: TraceContext, parent: TraceContext?, state: UnsafeRawBufferPointer? = nil) {
        self.context = context
        self.keepsTraceState = state != nil
        guard context.isSampled else { return }
        var fields: [UInt8] = []
        fields.reserveCapacity(Self.initialBufferBytes)
        fields.append(field: 1, length: 16)
        fields.append(identifier: context.traceID.high)
        fields.append(identifier: context.traceID.low)
        fields.append(field: 2, length: 8)
        fields.append(identifier: context.spanID)
        if let state { fields.append(field: 3, SpanSanitizer.truncatedTraceState(of: state)) }
        if let parent {
            fields.append(field: 4, length: 8)
            fields.append(identifier: parent.spanID)
        }
        fields.append(field: 6, Self.serverSpanKind)
        fields.append(field: 16, fixed32: UInt32(context.flags) | (parent == nil ? 0 : Self.remoteParentFlags))
        self.encodedFields = fields
    }

    /// Whether the span is sampled; an unsampled span discards added attributes.
    package var isRecording: Bool { self.encodedFields != nil }

    // MARK: Attributes and events

    package mutating func addAttribute(_ name: StaticString, _ text: UnsafeRawBufferPointer) {
        SpanSanitizer.withValidUTF8(text) { self.encodedFields?.append(field: 9, attribute: name.bytes, $0) }
    }

    package mutating func addAttribute(_ name: StaticString, _ text: String) {
        var text = text
        text.withUTF8 { self.addAttribute(name, UnsafeRawBufferPointer($0)) }
    }

    package mutating func addAttribute(_ name: StaticString, _ text: StaticString) {
        self.addAttribute(name, text.bytes)
    }

    package mutating func addAttribute(_ name: StaticString, _ number: Int) {
        var value: [UInt8] = []
        value.append(field: 3, number)
        let length = [UInt8].encodedSize(ofField: name.bytes.count) + [UInt8].encodedSize(ofField: value.count)
        self.encodedFields?.append(field: 9, length: length)
        self.encodedFields?.append(field: 1, name.bytes)
        self.encodedFields?.append(field: 2, message: value)
    }

    /// Adds an event.
    ///
    /// - Parameters:
    ///   - name: The event's name.
    ///   - time: Its time in nanoseconds since 1970.
    ///   - attributes: Its attributes.
    package mutating func add(event name: StaticString, at time: UInt64, _ attributes: [(StaticString, String)]) {
        guard self.isRecording else { return }
        var event: [UInt8] = []
        event.append(field: 1, fixed64: time)
        event.append(field: 2, name.bytes)
        for (name, value) in attributes {
            Array(value.utf8).withUnsafeBytes { text in
                SpanSanitizer.withValidUTF8(text) { event.append(field: 3, attribute: name.bytes, $0) }
            }
        }
        self.encodedFields?.append(field: 11, message: event)
    }

    // MARK: Ending

    /// Ends the span and adds it to an export batch.
    ///
    /// Later calls do nothing.
    ///
    /// - Parameters:
    ///   - method: The request method.
    ///   - times: The start and end in Unix nanoseconds.
    ///   - hasFailed: Whether the request ended with a server-side error.
    ///   - batch: The batch to append to.
    package mutating func end(
        httpMethod method: StaticString,
        times: (began: UInt64, ended: UInt64),
        hasFailed: Bool,
        into batch: inout SpanBatch
    ) {
        guard var fields = self.encodedFields.take() else { return }
        fields.append(
            field: 5,
            length: method.bytes.count + (self.routePathPatterns.isEmpty ? 0 : 1 + self.routePathPatterns.utf8.count)
        )
        fields.append(contentsOf: method.bytes)
        if !self.routePathPatterns.isEmpty {
            fields.append(UInt8(ascii: " "))
            fields.append(contentsOf: self.routePathPatterns.utf8)
        }
        fields.append(field: 7, fixed64: times.began)
        fields.append(field: 8, fixed64: times.ended)
        if hasFailed {
            // Set the OTLP span status to STATUS_CODE_ERROR.
            fields.append(field: 15, length: 2)
            fields.append(field: 3, 2)
        }
        batch.append(fields)
    }
}

/// Finished spans, encoded as OTLP protobuf.
package struct SpanBatch: Sendable, Equatable {
    /// The spans, encoded as repeated protobuf fields of the OTLP `ScopeSpans` message.
    package private(set) var encodedSpans: [UInt8] = []
    package private(set) var spanCount = 0

    package init() {}

    fileprivate mutating func append(_ span: [UInt8]) {
        self.encodedSpans.append(field: 2, message: span)
        self.spanCount += 1
    }
}

extension [UInt8] {
    /// Appends a span ID, or one 64-bit half of a trace ID.
    fileprivate mutating func append(identifier: UInt64) {
        Swift.withUnsafeBytes(of: identifier.bigEndian) { self.append(contentsOf: $0) }
    }
}

extension StaticString {
    var bytes: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: self.utf8Start, count: self.utf8CodeUnitCount)
    }
}
