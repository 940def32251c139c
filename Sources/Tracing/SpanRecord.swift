/// The span of a request in progress.
///
/// Its data is kept as encoded OTLP protobuf. An unsampled span has only IDs and allocates nothing.
package struct SpanRecord: Sendable {
    package let context: TraceContext
    /// Whether the `tracestate` that the client has sent applies to this span.
    package let keepsTraceState: Bool
    /// The route's paths for the span name, or empty if they are unknown.
    package var paths = ""
    /// The encoded fields of the `Span` message; nil if the span is unsampled or has ended.
    private var fields: [UInt8]?

    /// The reserved capacity in bytes, which is enough for most spans.
    private static let initialCapacity = 1_000
    /// OTLP's SPAN_KIND_SERVER.
    private static let serverSpanKind = 2
    /// The span flags that mark the parent as known to be remote.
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
        fields.reserveCapacity(Self.initialCapacity)
        fields.append(field: 1, length: 16)
        fields.append(identifier: context.trace.high)
        fields.append(identifier: context.trace.low)
        fields.append(field: 2, length: 8)
        fields.append(identifier: context.span)
        if let state { fields.append(field: 3, SpanSanitizer.truncatedTraceState(of: state)) }
        if let parent {
            fields.append(field: 4, length: 8)
            fields.append(identifier: parent.span)
        }
        fields.append(field: 6, Self.serverSpanKind)
        fields.append(field: 16, fixed32: UInt32(context.flags) | (parent == nil ? 0 : Self.remoteParentFlags))
        self.fields = fields
    }

    /// Whether the span is sampled, so that it takes attributes.
    package var isRecorded: Bool { self.fields != nil }

    // MARK: Attributes and events

    package mutating func add(_ name: StaticString, _ text: UnsafeRawBufferPointer) {
        SpanSanitizer.withValidUTF8(text) { self.fields?.append(field: 9, attribute: name.bytes, $0) }
    }

    package mutating func add(_ name: StaticString, _ text: String) {
        var text = text
        text.withUTF8 { self.add(name, UnsafeRawBufferPointer($0)) }
    }

    package mutating func add(_ name: StaticString, _ text: StaticString) { self.add(name, text.bytes) }

    package mutating func add(_ name: StaticString, _ number: Int) {
        var value: [UInt8] = []
        value.append(field: 3, number)
        let length = [UInt8].length(ofField: name.bytes.count) + [UInt8].length(ofField: value.count)
        self.fields?.append(field: 9, length: length)
        self.fields?.append(field: 1, name.bytes)
        self.fields?.append(field: 2, message: value)
    }

    /// Adds an event.
    ///
    /// - Parameters:
    ///   - name: The event's name.
    ///   - time: Its time in nanoseconds since 1970.
    ///   - attributes: Its attributes.
    package mutating func add(event name: StaticString, at time: UInt64, _ attributes: [(StaticString, String)]) {
        guard self.isRecorded else { return }
        var event: [UInt8] = []
        event.append(field: 1, fixed: time)
        event.append(field: 2, name.bytes)
        for (name, value) in attributes {
            Array(value.utf8).withUnsafeBytes { text in
                SpanSanitizer.withValidUTF8(text) { event.append(field: 3, attribute: name.bytes, $0) }
            }
        }
        self.fields?.append(field: 11, message: event)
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
        as method: StaticString,
        times: (began: UInt64, ended: UInt64),
        hasFailed: Bool,
        into batch: inout SpanBatch
    ) {
        guard var fields = self.fields.take() else { return }
        fields.append(field: 5, length: method.bytes.count + (self.paths.isEmpty ? 0 : 1 + self.paths.utf8.count))
        fields.append(contentsOf: method.bytes)
        if !self.paths.isEmpty {
            fields.append(UInt8(ascii: " "))
            fields.append(contentsOf: self.paths.utf8)
        }
        fields.append(field: 7, fixed: times.began)
        fields.append(field: 8, fixed: times.ended)
        if hasFailed {
            // A status whose code is "error".
            fields.append(field: 15, length: 2)
            fields.append(field: 3, 2)
        }
        batch.append(fields)
    }
}

/// Finished spans, encoded as OTLP protobuf.
package struct SpanBatch: Sendable, Equatable {
    /// The spans as repeated fields of `ScopeSpans`.
    package private(set) var bytes: [UInt8] = []
    package private(set) var count = 0

    package init() {}

    fileprivate mutating func append(_ span: [UInt8]) {
        self.bytes.append(field: 2, message: span)
        self.count += 1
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
