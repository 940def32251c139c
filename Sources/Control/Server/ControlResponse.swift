import NIOCore
import NIOHTTP1

/// An answer of an endpoint, made in one of the forms that they share.
struct ControlResponse: Sendable {
    var status: HTTPResponseStatus
    var headers: HTTPHeaders
    var body: ByteBuffer
    /// Gives the next part of an answer without an end as soon as there is one, and nil when it is over; nil for all other
    /// answers.
    var next: (@Sendable () async -> ByteBuffer?)?

    private init(_ status: HTTPResponseStatus, type: String, body: ByteBuffer) {
        self.status = status
        self.headers = [
            "Content-Type": type,
            // Answers tell the state at this moment, so nobody may keep them.
            "Cache-Control": "no-store",
            "Content-Length": "\(body.readableBytes)",
        ]
        self.body = body
    }

    static func json(_ value: some Encodable, status: HTTPResponseStatus = .ok) throws -> ControlResponse {
        ControlResponse(status, type: jsonType, body: ByteBuffer(bytes: try JSONDocument.encode(value)))
    }

    /// Answers with text of some media type.
    static func text(_ text: String, type: String) -> ControlResponse {
        ControlResponse(.ok, type: type, body: ByteBuffer(string: text))
    }

    /// Answers with JSON that a node gave.
    static func passed(_ status: HTTPResponseStatus, _ json: [UInt8]) -> ControlResponse {
        ControlResponse(status, type: jsonType, body: ByteBuffer(bytes: json))
    }

    static func page(_ file: PageFile) -> ControlResponse {
        var response = ControlResponse(.ok, type: file.type, body: file.body)
        response.headers.add(contentsOf: PageFile.protection)
        return response
    }

    /// Answers with a document of JSON now and another one each second (HTML, "Server-sent events").
    ///
    /// `next` gives the documents after the first one, and nil to end.
    static func events(
        _ first: ControlResponse,
        next: @escaping @Sendable () async -> ByteBuffer?
    ) -> ControlResponse {
        // Browsers connect again one second after a connection broke.
        var body = ByteBuffer(string: "retry: 1000\n")
        body.writeImmutableBuffer(event(first.body))
        var response = ControlResponse(.ok, type: "text/event-stream", body: body)
        // Its length is not known.
        response.headers.remove(name: "Content-Length")
        response.next = {
            try? await Task.sleep(for: eventInterval)
            return await next().map(event)
        }
        return response
    }

    private static let eventInterval = Duration.seconds(1)

    /// One event; the document is one line and ends with a line feed.
    private static func event(_ document: ByteBuffer) -> ByteBuffer {
        var event = ByteBuffer(string: "data: ")
        event.writeImmutableBuffer(document)
        event.writeString("\n")
        return event
    }

    /// Answers `{"error": {"message": ...}}`.
    static func error(_ status: HTTPResponseStatus, _ message: String) -> ControlResponse {
        // The document holds two strings only, and encoding those cannot fail.
        let bytes = (try? JSONDocument.encode(ErrorDocument(error: .init(message: message)))) ?? []
        return ControlResponse(status, type: jsonType, body: ByteBuffer(bytes: bytes))
    }

    /// Answers 422 with `{"error": {"message": ..., "reasons": [...]}}`.
    static func refusal(_ message: String, _ reasons: [String]) throws -> ControlResponse {
        try json(ErrorDocument(error: .init(message: message, reasons: reasons)), status: .unprocessableEntity)
    }

    private static let jsonType = "application/json; charset=utf-8"
}

/// The body of an answer that tells an error.
struct ErrorDocument: Codable, Equatable {
    var error: Message

    private enum CodingKeys: String, CodingKey { case error }

    struct Message: Codable, Equatable {
        var message: String
        /// Every reason in a line; nil where the message says it all.
        var reasons: [String]?

        private enum CodingKeys: String, CodingKey { case message, reasons }
    }
}
