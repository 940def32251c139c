import NIOCore
import NIOHTTP1

/// A response from the admin, health or metrics server.
struct ControlResponse: Sendable {
    var status: HTTPResponseStatus
    var headers: HTTPHeaders
    var body: ByteBuffer
    /// For a streaming response, waits for the next chunk and returns nil at the end.
    ///
    /// Nil for other responses.
    var nextChunk: (@Sendable () async -> ByteBuffer?)?
    /// The change that the request made, which is logged with its caller.
    private(set) var change: String?

    private init(_ status: HTTPResponseStatus, type: String, body: ByteBuffer) {
        self.status = status
        self.headers = [
            "Content-Type": type,
            // Responses describe live state and must not be cached.
            "Cache-Control": "no-store",
            "Content-Length": "\(body.readableBytes)",
        ]
        self.body = body
    }

    static func json(_ value: some Encodable, status: HTTPResponseStatus = .ok) throws -> ControlResponse {
        ControlResponse(status, type: jsonContentType, body: ByteBuffer(bytes: try JSONDocumentCodec.encode(value)))
    }

    /// Marks the response as the confirmation of a change, such as `drain web/a`.
    func confirming(_ change: String) -> ControlResponse {
        var response: ControlResponse = self
        response.change = change
        return response
    }

    /// Creates a text response with the given media type.
    static func text(_ text: ByteBuffer, contentType: String) -> ControlResponse {
        ControlResponse(.ok, type: contentType, body: text)
    }

    /// Wraps a JSON response received from a node.
    static func forwardedJSON(_ status: HTTPResponseStatus, _ json: [UInt8]) -> ControlResponse {
        ControlResponse(status, type: jsonContentType, body: ByteBuffer(bytes: json))
    }

    static func asset(_ file: DashboardAsset) -> ControlResponse {
        var response = ControlResponse(.ok, type: file.contentType, body: file.body)
        response.headers.add(contentsOf: DashboardAsset.securityHeaders)
        return response
    }

    /// Creates a server-sent event stream with one JSON document now and another every second.
    ///
    /// `nextChunk` returns each later document, or nil to end the stream.
    static func eventStream(
        startingWith firstResponse: ControlResponse,
        nextChunk: @escaping @Sendable () async -> ByteBuffer?
    ) -> ControlResponse {
        // Tells browsers to reconnect after one second.
        var body = ByteBuffer(string: "retry: 1000\n")
        body.writeImmutableBuffer(serverSentEvent(firstResponse.body))
        var response = ControlResponse(.ok, type: "text/event-stream", body: body)
        // A stream has no known length.
        response.headers.remove(name: "Content-Length")
        response.nextChunk = {
            try? await Task.sleep(for: serverSentEventInterval)
            return await nextChunk().map(serverSentEvent)
        }
        return response
    }

    private static let serverSentEventInterval = Duration.seconds(1)

    /// Formats a JSON document as a server-sent event.
    ///
    /// The document must be a single line ending in a line feed.
    private static func serverSentEvent(_ document: ByteBuffer) -> ByteBuffer {
        var event = ByteBuffer(string: "data: ")
        event.writeImmutableBuffer(document)
        event.writeString("\n")
        return event
    }

    /// Creates a response with the body `{"error": {"message": ...}}`.
    static func error(_ status: HTTPResponseStatus, _ message: String) -> ControlResponse {
        // The document holds two strings only, and encoding those cannot fail.
        let bytes = (try? JSONDocumentCodec.encode(ErrorDocument(error: .init(message: message)))) ?? []
        return ControlResponse(status, type: jsonContentType, body: ByteBuffer(bytes: bytes))
    }

    /// Creates a 422 response with the body `{"error": {"message": ..., "reasons": [...]}}`.
    static func rejection(_ message: String, _ reasons: [String]) throws -> ControlResponse {
        try json(ErrorDocument(error: .init(message: message, reasons: reasons)), status: .unprocessableEntity)
    }

    private static let jsonContentType = "application/json; charset=utf-8"
}

/// The body of an error response.
struct ErrorDocument: Codable, Equatable {
    var error: ErrorDetails

    private enum CodingKeys: String, CodingKey { case error }

    struct ErrorDetails: Codable, Equatable {
        var message: String
        /// The individual errors, one line each, or nil if the message is sufficient.
        var reasons: [String]?

        private enum CodingKeys: String, CodingKey { case message, reasons }
    }
}
