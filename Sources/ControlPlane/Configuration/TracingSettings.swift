/// The `traces` section: which requests are sampled, and where their spans go.
package struct TracingSettings: Sendable, Equatable {
    /// The http or https URL of an OTLP/HTTP collector.
    package var collectorURL: String
    package var sampling = Sampling()
    /// Additional headers for export requests, such as `authorization`.
    package var exportHeaders: [Route.HeaderLine] = []
    /// The PEM file of CAs that verify the collector's certificate; nil, the default, uses the system trust store.
    package var caFile: String?
    /// Resource attributes, which add to or override the node's name, zone and version.
    package var resourceAttributes: [String: String] = [:]
    /// The size of the export queue in bytes, 1 MiB to 1 GiB.
    ///
    /// Default 16 MiB, or about 20,000 spans.
    package var maxQueuedBytes = 16 << 20

    package init(collectorURL: String) {
        self.collectorURL = collectorURL
    }

    /// Sampling settings; a nil value is inherited from the enclosing section or the default.
    package struct Sampling: Sendable, Equatable {
        /// The sampling rate for new traces in parts per million; all by default, as in OpenTelemetry's libraries.
        package var ratePerMillion: Int?
        /// The lowercase name of a request header that forces tracing on or off for its request; none by default.
        package var controlHeader: String?
        /// Whether a client's `traceparent` and its sampled flag are honored; default true.
        package var honorsTraceparent: Bool?

        package init() {}

        /// Returns these settings with unset values taken from `other`.
        package func inheriting(_ other: Self) -> Self {
            var both = self
            both.ratePerMillion = self.ratePerMillion ?? other.ratePerMillion
            both.controlHeader = self.controlHeader ?? other.controlHeader
            both.honorsTraceparent = self.honorsTraceparent ?? other.honorsTraceparent
            return both
        }
    }
}
