import HTTPWire
import NIOCore
import Routing

/// The body of an error response, in the client's preferred format.
struct ErrorBody {
    let contentType: String
    let body: [UInt8]
    /// Whether the body depends on the `Accept` header.
    private var isChosen = true

    init(contentType: String, body: [UInt8]) {
        self.contentType = contentType
        self.body = body
    }

    /// Creates the default one-line plain text body.
    init(_ status: Int, _ phrase: StaticString) {
        self.init(contentType: "text/plain", body: Array("\(status) \(phrase)\n".utf8))
        self.isChosen = false
    }

    /// Writes `Content-Type`, and `Vary` if the body was negotiated.
    func writeType(to head: inout ByteBuffer) {
        head.writeString("Content-Type: \(self.contentType)\r\n")
        if self.isChosen { head.writeStaticString("Vary: Accept\r\n") }
    }

    /// Renders the error page for a client, or returns nil if the default plain text line applies.
    ///
    /// `reason` is nil if the status comes from a backend or a route. `customOnly` excludes the built-in pages.
    init?(for exchange: Exchange, status: Int, phrase: StaticString, reason: LocalResponseReason? = nil, isOwn: Bool = false) {
        let own = exchange.answerRules?.pages?.texts(for: status) ?? []
        let usual = isOwn ? [] : ResponseFormat.allCases.filter { format in !own.contains { $0.format == format } }
        let notes = exchange.extras?.notes
        let accept = notes?.accept ?? Self.accept(of: exchange)
        let format = accept.withUnsafeBytes {
            ResponseFormat.preferred(by: $0, among: own.map(\.format) + usual)
        }
        // If no format is acceptable, use the first custom page or else the default.
        guard let format = format ?? own.first?.format else { return nil }
        let facts = ErrorResponseInfo(
            status: status,
            phrase: "\(phrase)",
            reason: reason.map { "\($0.name)" } ?? "",
            time: exchange.worker.timestamp(),
            requestID: exchange.extras?.written?.requestID ?? ""
        )
        if let page = own.first(where: { $0.format == format }) {
            self.contentType = page.contentType
            self.body = page.body(facts, notes?.values ?? [])
        } else {
            guard let body = DefaultErrorPage.body(facts, as: format) else { return nil }
            self.contentType = "\(format.contentType)"
            self.body = Array(body.utf8)
        }
    }

    /// Returns the `Accept` value of the forwarded request head, or nothing if the head was released.
    private static func accept(of exchange: Exchange) -> [UInt8] {
        exchange.requestHead?.withUnsafeReadableBytes { HeaderLines.list(of: "accept", in: $0) } ?? []
    }
}

extension RouteResponse {
    /// The last header line of a response without a body.
    private static let noLength = Array("Content-Length: 0\r\n".utf8)

    /// Adds a body to a response that has none.
    mutating func say(_ text: ErrorBody) {
        self.head.removeLast(Self.noLength.count)
        var fields = ByteBuffer()
        text.writeType(to: &fields)
        fields.writeString("Content-Length: \(text.body.count)\r\n")
        self.head += fields.readableBytesView
        self.body = text.body
    }
}
