import ApusConfiguration
import Certificates
import NIOCore
import Tracing

/// Sends spans to an OpenTelemetry collector with OTLP/HTTP.
///
/// It uses protobuf, the default of the OpenTelemetry SDKs, since some collectors do not accept JSON.
struct OTLPClient: Sendable {
    /// The timeout per request, as in the OpenTelemetry SDKs.
    static let patience = Duration.seconds(10)
    private static let answerSize = 65_536

    let traces: TracingSettings
    private let address: HTTPURL
    private let fields: [(name: String, value: String)]
    private let source: OTLPRequestEncoder
    private let client: HTTPClient

    /// Creates a client for the configured collector.
    ///
    /// `node` holds the default resource attributes, which the configuration may override. Throws if the URL or the CA
    /// certificates are invalid.
    init(_ traces: TracingSettings, node: [String: String], version: String, eventLoop: any EventLoop) throws {
        guard let address = HTTPURL(traces.url) else { throw HTTPClient.Failure(text: "traces.to is not a URL") }
        self.traces = traces
        self.address = address
        self.fields =
            [("Content-Type", "application/x-protobuf")] + traces.headers.map { (name: $0.name, value: $0.value) }
        let attributes = node.merging(traces.attributes) { $1 }.sorted { $0.key < $1.key }
        self.source = OTLPRequestEncoder(attributes.map { (name: $0.key, value: $0.value) }, version: version)
        self.client = try HTTPClient(trusting: traces.authorities, eventLoop: eventLoop)
    }

    /// Exports spans, and returns the outcome and any error message.
    func send(_ spans: [SpanBatch], within time: Duration) async -> (outcome: SpanQueue.Outcome, trouble: String?) {
        let request = HTTPClient.Request(
            method: "POST",
            self.address,
            fields: self.fields,
            body: self.source.message(with: spans),
            timeout: time,
            sizeMax: Self.answerSize
        )
        do throws(HTTPClient.Failure) {
            let answer = try await self.client.send(request)
            let outcome = SpanQueue.Outcome(
                status: answer.status,
                retryAfter: answer["retry-after"],
                body: answer.body
            )
            guard case .taken(let refused) = outcome else { return (outcome, "status \(answer.status)") }
            return (outcome, refused == 0 ? nil : "spans rejected: \(OTLPPartialSuccess(answer.body).reason)")
        } catch {
            return (.postponed(seconds: nil), error.text)
        }
    }
}
