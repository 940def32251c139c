import HTTPWire
import NIOCore

/// Prometheus' text exposition format, version 0.0.4.
///
/// <https://prometheus.io/docs/instrumenting/exposition_formats/#text-based-format>
enum PrometheusTextEncoder {
    /// The `Content-Type` of the Prometheus text format.
    static let contentType = "text/plain; version=0.0.4; charset=utf-8"

    /// Renders the metric families that have samples, in the given order.
    static func render(_ families: [MetricFamily]) -> ByteBuffer {
        var parts: [[UInt8]] = []
        for family in families {
            let chunks: [[UInt8]] = family.chunks
            guard !chunks.isEmpty else { continue }
            var head: [UInt8] = []
            head.append(text: "# HELP \(family.name) ")
            append(escaping: family.help, includingQuotes: false, to: &head)
            head.append(text: "\n# TYPE \(family.name) \(family.kind.rawValue)\n")
            parts += [head] + chunks
        }
        var text: ByteBuffer = ByteBufferAllocator().buffer(capacity: parts.reduce(0) { $0 + $1.count })
        for part in parts { text.writeBytes(part) }
        return text
    }

    /// Formats a number for Go's ParseFloat, which differs from Swift only in the names of special values.
    static func format(_ value: Double) -> String {
        if value.isNaN { return "NaN" }
        if value.isInfinite { return value < 0 ? "-Inf" : "+Inf" }
        if let whole = Int(exactly: value), whole.magnitude < 1 << 53 { return whole.description }
        return value.description
    }

    static func append(escaping text: String, includingQuotes: Bool, to bytes: inout [UInt8]) {
        for byte in text.utf8 {
            let isLineFeed: Bool = byte == UInt8(ascii: "\n")
            if isLineFeed || byte == UInt8(ascii: "\\") || includingQuotes && byte == UInt8(ascii: "\"") {
                bytes.append(UInt8(ascii: "\\"))
            }
            bytes.append(isLineFeed ? UInt8(ascii: "n") : byte)
        }
    }
}
