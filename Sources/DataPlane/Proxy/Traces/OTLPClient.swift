import ApusConfiguration
import HTTPClient
import NIOCore
import Tracing

/// Sends spans to an OpenTelemetry collector with OTLP/HTTP.
///
/// It uses protobuf, the default of the OpenTelemetry SDKs, since some collectors do not accept JSON.
struct OTLPClient: Sendable {
    /// The timeout per request, as in the OpenTelemetry SDKs.
    static let exportTimeout = Duration.seconds(10)
    private static let maxResponseSize = 65_536

    let settings: TracingSettings
    private let collectorURL: HTTPURL
    private let headers: [(name: String, value: String)]
    private let encoder: OTLPRequestEncoder
    private let httpClient: HTTPClient

    /// Creates a client for the configured collector.
    ///
    /// `nodeAttributes` holds the default resource attributes, which the configuration may override. Throws if the URL
    /// or the CA
    /// certificates are invalid.
    init(_ settings: TracingSettings, nodeAttributes: [String: String], version: String, eventLoop: any EventLoop)
        throws
    {
        guard let address = HTTPURL(settings.collectorURL) else {
            throw HTTPClient.Failure(text: "'traces.to' must be a URL")
        }
        self.settings = settings
        self.collectorURL = address
        self.headers =
            [("Content-Type", "application/x-protobuf")]
            + settings.exportHeaders.map { (name: $0.name, value: $0.value) }
        let attributes = nodeAttributes.merging(settings.resourceAttributes) { $1 }.sorted { $0.key < $1.key }
        self.encoder = OTLPRequestEncoder(attributes.map { (name: $0.key, value: $0.value) }, version: version)
        self.httpClient = try HTTPClient(trusting: settings.caFile, eventLoop: eventLoop)
    }

    /// Exports spans, and returns the outcome and any error message.
    func send(_ spans: [SpanBatch], timeout: Duration) async -> (outcome: SpanQueue.Outcome, errorMessage: String?) {
        let request = HTTPClient.Request(
            method: "POST",
            self.collectorURL,
            headers: self.headers,
            body: self.encoder.encodeRequest(with: spans),
            timeout: timeout,
            maxSize: Self.maxResponseSize
        )
        do throws(HTTPClient.Failure) {
            let response = try await self.httpClient.send(request)
            let outcome = SpanQueue.Outcome(
                status: response.status,
                retryAfter: response["retry-after"],
                body: response.body
            )
            guard case .accepted(let refused) = outcome else { return (outcome, "status \(response.status)") }
            return (outcome, refused == 0 ? nil : "spans rejected: \(OTLPPartialSuccess(response.body).errorMessage)")
        } catch {
            return (.retryable(seconds: nil), error.text)
        }
    }
}
