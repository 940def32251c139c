/// The `traces` section: which requests are sampled, and where their spans go.
package struct Traces: Sendable, Equatable {
    /// Where a collector takes spans by OTLP over HTTP: a URL of http or https.
    package var url: String
    /// Which requests' spans go there.
    package var sample = Sample()
    /// Further fields of the requests to the collector, such as `authorization`.
    package var headers: [Route.HeaderLine] = []
    /// PEM file of the authorities that may have signed the collector's certificate; nil, the default, for the system's.
    package var authorities: String?
    /// Attributes of this node that are sent with spans, besides its name, its zone and its version or in their place; by name.
    package var attributes: [String: String] = [:]
    /// Bytes of spans that may wait for the collector, 1 MiB to 1 GiB.
    ///
    /// Default 16 MiB: some 20,000 spans.
    package var queueSize = 16 << 20

    /// Which requests are sampled; nil leaves a setting to the next more general section, or to the default.
    package struct Sample: Sendable, Equatable {
        /// Millionths of the traces that begin here; default all, as OpenTelemetry's libraries have it.
        package var share: Int?
        /// A header field by which requests say whether they are sampled, in lower case; default none.
        package var header: String?
        /// Whether a client's `traceparent` is continued, with what it says of sampling; default true.
        package var followsParents: Bool?

        package init() {}

        /// These settings, with those of a more general section where these are open.
        ///
        /// - Parameter other: The more general one.
        /// - Returns: Both in one.
        package func before(_ other: Self) -> Self {
            var both = self
            both.share = self.share ?? other.share
            both.header = self.header ?? other.header
            both.followsParents = self.followsParents ?? other.followsParents
            return both
        }
    }
}
