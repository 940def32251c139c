/// Encodes OTLP export requests with this node's resource and instrumentation scope.
package struct OTLPRequestEncoder: Sendable, Equatable {
    private let encodedResource: [UInt8]
    /// The encoded instrumentation scope of `ScopeSpans`.
    private let encodedInstrumentationScope: [UInt8]

    /// Creates an encoder from the resource attributes and the Apus version.
    package init(_ attributes: [(name: String, value: String)], version: String) {
        var resource: [UInt8] = []
        for (name, value) in attributes {
            Array(name.utf8).withUnsafeBytes { name in
                Array(value.utf8).withUnsafeBytes { resource.append(field: 1, attribute: name, $0) }
            }
        }
        var names: [UInt8] = []
        names.append(field: 1, message: Array("apus".utf8))
        names.append(field: 2, message: Array(version.utf8))
        var scope: [UInt8] = []
        scope.append(field: 1, message: names)
        (self.encodedResource, self.encodedInstrumentationScope) = (resource, scope)
    }

    /// Encodes an `ExportTraceServiceRequest` with these spans.
    package func encodeRequest(with batches: [SpanBatch]) -> [UInt8] {
        let spans = batches.reduce(self.encodedInstrumentationScope.count) { $0 + $1.encodedSpans.count }
        let all = [UInt8].encodedSize(ofField: self.encodedResource.count) + [UInt8].encodedSize(ofField: spans)
        var message: [UInt8] = []
        message.reserveCapacity([UInt8].encodedSize(ofField: all))
        message.append(field: 1, length: all)
        message.append(field: 1, message: self.encodedResource)
        message.append(field: 2, length: spans)
        message += self.encodedInstrumentationScope
        for batch in batches { message += batch.encodedSpans }
        return message
    }
}
