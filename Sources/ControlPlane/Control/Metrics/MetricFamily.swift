import HTTPWire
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

    /// The size of a chunk; one array for all lines would be copied each time that it grows.
    private static let chunkSize: Int = 32 << 10

    /// The full name, including the `apus_` prefix and the unit.
    let name: String
    /// The one-sentence HELP text.
    let help: String
    let kind: Kind
    private let nameBytes: [UInt8]
    private var fullChunks: [[UInt8]] = []
    private var lines: [UInt8] = []
    /// The `le` labels of the last histogram's bounds, which the next one usually shares.
    private var buckets: (bounds: [Double], labels: [MetricLabels]) = ([], [])

    init(name: String, help: String, kind: Kind) {
        (self.name, self.help, self.kind, self.nameBytes) = (name, help, kind, Array(name.utf8))
    }

    /// The lines of the samples; no two have the same name and labels.
    var chunks: [[UInt8]] { lines.isEmpty ? [] : fullChunks + [lines] }

    mutating func add(_ value: Int, suffix: StaticString = "", _ labels: MetricLabels, _ extra: MetricLabels? = nil) {
        beginLine(suffix: suffix, labels, extra)
        lines.append(decimal: value)
        lines.append(UInt8(ascii: "\n"))
    }

    mutating func add(_ value: Double, suffix: StaticString = "", _ labels: MetricLabels) {
        beginLine(suffix: suffix, labels, nil)
        lines.append(text: PrometheusTextEncoder.format(value))
        lines.append(UInt8(ascii: "\n"))
    }

    mutating func add(sum: Double, count: Int, _ labels: MetricLabels) {
        add(sum, suffix: "_sum", labels)
        add(count, suffix: "_count", labels)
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
            add(cumulative, suffix: "_bucket", labels, bucket)
        }
        add(sum: histogram.sum, count: cumulative, labels)
    }

    private mutating func beginLine(suffix: StaticString, _ labels: MetricLabels, _ extra: MetricLabels?) {
        if lines.count > Self.chunkSize / 16 * 15 {
            fullChunks.append(exchange(&lines, with: []))
            lines.reserveCapacity(Self.chunkSize)
        }
        lines.append(contentsOf: nameBytes)
        if suffix.utf8CodeUnitCount > 0 { lines.append(literal: suffix) }
        let start: Int = lines.count
        lines.append(contentsOf: labels.text)
        if let extra { lines.append(contentsOf: extra.text) }
        if lines.count > start {
            // The first label's comma becomes the brace.
            lines[start] = UInt8(ascii: "{")
            lines.append(UInt8(ascii: "}"))
        }
        lines.append(UInt8(ascii: " "))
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

    init(_ labels: [MetricLabel]) {
        text.reserveCapacity(labels.reduce(0) { $0 + $1.name.utf8.count + $1.value.utf8.count + 4 })
        for label in labels {
            text.append(UInt8(ascii: ","))
            text.append(text: label.name)
            text.append(text: "=\"")
            PrometheusTextEncoder.append(escaping: label.value, includingQuotes: true, to: &text)
            text.append(UInt8(ascii: "\""))
        }
    }
}
