import ApusConfiguration
import Certificates
import NIOCore
import Tracing

/// Takes spans by OTLP over HTTP, in the binary encoding: OpenTelemetry's libraries send that unless told otherwise, and there are
/// collectors that take no JSON.
struct Collector: Sendable {
    /// How long it may take for one message, as OpenTelemetry's libraries have it.
    static let patience = Duration.seconds(10)
    /// Bytes of an answer that are read.
    private static let answerSize = 65_536

    let traces: Traces
    private let address: WebAddress
    private let fields: [(name: String, value: String)]
    private let source: SpanSource
    private let client: HTTPClient

    /// The collector of a configuration.
    ///
    /// - Parameters:
    ///   - traces: The configuration's section.
    ///   - node: The attributes of this node, unless the configuration names others.
    ///   - version: The program's.
    ///   - eventLoop: Where connections to it live.
    /// - Throws: What is wrong with the authorities' certificates.
    init(_ traces: Traces, node: [String: String], version: String, eventLoop: any EventLoop) throws {
        guard let address = WebAddress(traces.url) else { throw HTTPClient.Failure(text: "traces.to is no URL") }
        self.traces = traces
        self.address = address
        self.fields =
            [("Content-Type", "application/x-protobuf")] + traces.headers.map { (name: $0.name, value: $0.value) }
        let attributes = node.merging(traces.attributes) { $1 }.sorted { $0.key < $1.key }
        self.source = SpanSource(attributes.map { (name: $0.key, value: $0.value) }, version: version)
        self.client = try HTTPClient(trusting: traces.authorities, eventLoop: eventLoop)
    }

    /// Sends spans; returns what became of them, and the problem if there is one.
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
            guard case .taken(let refused) = outcome else { return (outcome, "it answers \(answer.status)") }
            return (outcome, refused == 0 ? nil : "it refuses spans: \(PartialSuccess(answer.body).reason)")
        } catch {
            return (.postponed(seconds: nil), error.text)
        }
    }
}
