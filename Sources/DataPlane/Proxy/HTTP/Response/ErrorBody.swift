import HTTPWire
import NIOCore
import Routing

/// The body of an error response, in the client's preferred format.
struct ErrorBody {
    private static let builtInFormats: [LocalResponseFormat] = LocalResponseFormat.allCases

    let contentType: String
    let body: [UInt8]
    /// Whether the body depends on the `Accept` header.
    private var variesByAccept = true

    init(contentType: String, body: [UInt8]) {
        self.contentType = contentType
        self.body = body
    }

    /// Creates the default one-line plain text body.
    init(_ status: Int, _ reasonPhrase: StaticString) {
        var line: [UInt8] = []
        line.reserveCapacity(64)
        line.append(text: String(status))
        line.append(literal: " ")
        line.append(literal: reasonPhrase)
        line.append(literal: "\n")
        self.init(contentType: "text/plain", body: line)
        self.variesByAccept = false
    }

    /// Writes `Content-Type`, `Vary` if the body was negotiated, and `Content-Length`.
    func writeHeaders(to head: inout [UInt8]) {
        head.appendHeader("Content-Type", text: self.contentType)
        if self.variesByAccept { head.append(literal: "Vary: Accept\r\n") }
        head.appendHeader("Content-Length", text: String(self.body.count))
    }

    /// Renders the error page for a client, or returns nil if the default plain text line applies.
    ///
    /// `reason` is nil if the status comes from a backend or a route. `customPagesOnly` excludes the built-in pages.
    init?(
        for exchange: Exchange,
        status: Int,
        reasonPhrase: StaticString,
        reason: LocalResponseReason? = nil,
        customPagesOnly: Bool = false
    ) {
        let custom = exchange.responsePolicy?.errorPages?.templates(for: status) ?? []
        var formats: [LocalResponseFormat] = customPagesOnly ? [] : Self.builtInFormats
        if !custom.isEmpty {
            formats = custom.map(\.format) + formats.filter { format in !custom.contains { $0.format == format } }
        }
        let notes = exchange.extras?.errorPageContext
        let accept = notes?.acceptHeader ?? Self.acceptHeader(of: exchange)
        let format = accept.withUnsafeBytes { LocalResponseFormat.negotiate(acceptHeader: $0, among: formats) }
        // If no format is acceptable, use the first custom page or else the default.
        guard let format = format ?? custom.first?.format else { return nil }
        let page: ErrorPageTemplate? = custom.first { $0.format == format }
        guard page != nil || format != .text else { return nil }
        let info = ErrorResponseInfo(
            status: status,
            phrase: reasonPhrase.description,
            reason: reason.map { "\($0.name)" } ?? "",
            time: exchange.worker.rfc3339Timestamp(),
            requestID: exchange.extras?.renderedTemplates?.requestID ?? ""
        )
        if let page {
            self.contentType = page.contentType
            self.body = page.body(info, notes?.templateValues ?? [])
        } else {
            guard let body = DefaultErrorPage.body(info, as: format) else { return nil }
            self.contentType = "\(format.contentType)"
            self.body = Array(body.utf8)
        }
    }

    /// Returns the `Accept` value of the forwarded request head, or nothing if the head was released.
    private static func acceptHeader(of exchange: Exchange) -> [UInt8] {
        exchange.requestHead?.withUnsafeReadableBytes { HeaderLines.joinedValues(of: "accept", in: $0) } ?? []
    }
}

extension RouteGeneratedResponse {
    /// The last header line of a response without a body.
    private static let zeroLengthHeader = Array("Content-Length: 0\r\n".utf8)

    /// Adds a body to a response that has none.
    mutating func setBody(_ errorBody: ErrorBody) {
        self.head.removeLast(Self.zeroLengthHeader.count)
        errorBody.writeHeaders(to: &self.head)
        self.body = errorBody.body
    }
}
