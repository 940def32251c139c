import Statistics

/// Prometheus' text exposition format, version 0.0.4.
///
/// <https://prometheus.io/docs/instrumenting/exposition_formats/#text-based-format>
package enum PrometheusTextEncoder {
    /// The `Content-Type` of the Prometheus text format.
    package static let contentType = "text/plain; version=0.0.4; charset=utf-8"

    /// Renders metric families as Prometheus text, in the given order and in time linear in the output size.
    package static func render(_ families: [MetricFamily]) -> String {
        var text = ""
        for family in families where !family.samples.isEmpty {
            text += "# HELP \(family.name) \(escape(family.help, includingQuotes: false))\n"
            text += "# TYPE \(family.name) \(family.kind.rawValue)\n"
            for sample in family.samples {
                append(sample, metricName: family.name, to: &text)
            }
        }
        return text
    }

    private static func append(_ sample: MetricSample, metricName name: String, to text: inout String) {
        switch sample.value {
        case .integer(let value):
            appendLine(name, sample.labels, value.description, to: &text)
        case .real(let value):
            appendLine(name, sample.labels, format(value), to: &text)
        case .summary(let sum, let count):
            appendLine("\(name)_sum", sample.labels, format(sum), to: &text)
            appendLine("\(name)_count", sample.labels, count.description, to: &text)
        case .histogram(let histogram):
            append(histogram, metricName: name, labels: sample.labels, to: &text)
        }
    }

    private static func append(
        _ histogram: Histogram,
        metricName name: String,
        labels: [MetricSample.Label],
        to text: inout String
    ) {
        var cumulative = 0
        for (bound, count) in zip(histogram.bounds + [.infinity], histogram.counts) {
            cumulative += count
            let bucketLabels = labels + [.init("le", format(bound))]
            appendLine("\(name)_bucket", bucketLabels, cumulative.description, to: &text)
        }
        appendLine("\(name)_sum", labels, format(histogram.sum), to: &text)
        appendLine("\(name)_count", labels, cumulative.description, to: &text)
    }

    private static func appendLine(
        _ name: String,
        _ labels: [MetricSample.Label],
        _ value: String,
        to text: inout String
    ) {
        text += name
        if !labels.isEmpty {
            text += "{"
            for (index, label) in labels.enumerated() {
                text += "\(index == 0 ? "" : ",")\(label.name)=\"\(escape(label.value, includingQuotes: true))\""
            }
            text += "}"
        }
        text += " \(value)\n"
    }

    /// Formats a number for Go's ParseFloat, which differs from Swift only in the names of special values.
    private static func format(_ value: Double) -> String {
        if value.isNaN { return "NaN" }
        if value.isInfinite { return value < 0 ? "-Inf" : "+Inf" }
        if let whole = Int(exactly: value), whole.magnitude < 1 << 53 { return whole.description }
        return value.description
    }

    private static func escape(_ text: String, includingQuotes: Bool) -> String {
        // Fast path: few strings need escaping, and thousands of backends produce many lines each.
        guard
            text.utf8.contains(where: {
                $0 == UInt8(ascii: "\\") || $0 == UInt8(ascii: "\n") || $0 == UInt8(ascii: "\"")
            })
        else { return text }
        // Iterate by scalar, because "\r\n" is one Character and its line feed must be escaped.
        var escaped = ""
        for scalar in text.unicodeScalars {
            switch scalar {
            case "\\": escaped += "\\\\"
            case "\n": escaped += "\\n"
            case "\"" where includingQuotes: escaped += "\\\""
            default: escaped.unicodeScalars.append(scalar)
            }
        }
        return escaped
    }
}
