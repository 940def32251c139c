import Base
import Statistics

/// The samples of one metric, as lines of Prometheus text.
///
/// Thousands of backends have many lines each, so a sample is written as bytes and never becomes an object.
package struct MetricFamily: Sendable {
    /// The Prometheus metric type.
    enum Kind: String, Sendable {
        /// Increases monotonically from 0 at process start.
        case counter
        /// A metric whose value can increase and decrease.
        case gauge
        case histogram
        /// The sum and count of observations, without quantiles.
        case summary
    }

    /// The full name, including the `apus_` prefix and the unit.
    let name: String
    /// The one-sentence HELP text.
    let help: String
    let kind: Kind
    /// The lines of the samples; no two have the same name and labels.
    private(set) var lines: [UInt8] = []
    /// The `le` labels of the last histogram's bounds, which the next one usually shares.
    private var buckets: (bounds: [Double], labels: [MetricLabels]) = ([], [])

    init(name: String, help: String, kind: Kind) { (self.name, self.help, self.kind) = (name, help, kind) }

    mutating func add(_ value: Int, _ labels: MetricLabels, _ extra: MetricLabels = MetricLabels()) {
        addLine(suffix: "", labels, extra, value: value.description)
    }

    mutating func add(_ value: Double, _ labels: MetricLabels) {
        addLine(suffix: "", labels, value: PrometheusTextEncoder.format(value))
    }

    mutating func add(sum: Double, count: Int, _ labels: MetricLabels) {
        addLine(suffix: "_sum", labels, value: PrometheusTextEncoder.format(sum))
        addLine(suffix: "_count", labels, value: count.description)
    }

    mutating func add(_ histogram: Histogram, _ labels: MetricLabels) {
        if buckets.labels.isEmpty || buckets.bounds != histogram.bounds {
            buckets.bounds = histogram.bounds
            buckets.labels = (histogram.bounds + [.infinity]).map {
                MetricLabels([MetricLabel("le", PrometheusTextEncoder.format($0))])
            }
        }
        var cumulative: Int = 0
        for (bucket, count) in zip(buckets.labels, histogram.counts) {
            cumulative += count
            addLine(suffix: "_bucket", labels, bucket, value: cumulative.description)
        }
        add(sum: histogram.sum, count: cumulative, labels)
    }

    private mutating func addLine(
        suffix: String,
        _ labels: MetricLabels,
        _ extra: MetricLabels = MetricLabels(),
        value: String
    ) {
        lines.append(utf8: name)
        if !suffix.isEmpty { lines.append(utf8: suffix) }
        if !labels.text.isEmpty || !extra.text.isEmpty {
            let start: Int = lines.count
            lines.append(contentsOf: labels.text)
            if !extra.text.isEmpty { lines.append(contentsOf: extra.text) }
            // The first label's comma becomes the brace.
            lines[start] = UInt8(ascii: "{")
            lines.append(UInt8(ascii: "}"))
        }
        lines.append(UInt8(ascii: " "))
        lines.append(utf8: value)
        lines.append(UInt8(ascii: "\n"))
    }
}

/// A label, such as `pool="api"`.
package struct MetricLabel: Sendable {
    /// The label's name: letters, digits and underscores.
    let name: String
    /// The label's value: any text.
    let value: String

    package init(_ name: String, _ value: String) { (self.name, self.value) = (name, value) }
}

/// Labels that are escaped once for all the samples that have them.
struct MetricLabels: Sendable {
    /// The labels in output order, each after a comma.
    private(set) var text: [UInt8] = []

    init() {}

    init(_ labels: [MetricLabel]) {
        text.reserveCapacity(labels.reduce(0) { $0 + $1.name.utf8.count + $1.value.utf8.count + 4 })
        for label in labels {
            text.append(UInt8(ascii: ","))
            text.append(utf8: label.name)
            text.append(utf8: "=\"")
            PrometheusTextEncoder.append(escaping: label.value, includingQuotes: true, to: &text)
            text.append(UInt8(ascii: "\""))
        }
    }
}
