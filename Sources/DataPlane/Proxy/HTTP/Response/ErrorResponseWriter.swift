import HTTPWire
import NIOCore
import Routing

/// Serializes locally generated error responses, with `Proxy-Status` (RFC 9209).
struct ErrorResponseWriter: Sendable {
    let nodeName: String
    /// The `Proxy-Status` line up to its parameter.
    private let proxyStatusStart: [UInt8]

    init(nodeName: String) {
        self.nodeName = nodeName
        self.proxyStatusStart = Array("Proxy-Status: \(Self.structuredFieldItem(nodeName)); ".utf8)
    }

    /// Serializes an error response.
    ///
    /// - Parameters:
    ///   - reason: The cause, which must have a status.
    ///   - connection: The `Connection` header, if any.
    ///   - hasBody: False for a HEAD request.
    ///   - date: The `Date` value.
    ///   - hstsValue: The `Strict-Transport-Security` value, if any.
    ///   - grpcStatus: The status to report for a gRPC call, or nil for other requests.
    ///   - retryAfterSeconds: The `Retry-After` value in seconds, if any.
    ///   - text: The body. Nil uses the status and its reason phrase.
    /// - Returns: The complete response.
    func response(
        _ reason: LocalResponseReason,
        connection: DownstreamConnectionHeader,
        hasBody: Bool,
        date: String,
        hstsValue: [UInt8]? = nil,
        grpcStatus: Int? = nil,
        retryAfterSeconds: Int? = nil,
        errorBody text: ErrorBody? = nil
    ) -> ByteBuffer {
        let status = reason.status
        let text =
            grpcStatus != nil ? ErrorBody(contentType: "", body: []) : text ?? ErrorBody(status, reason.reasonPhrase)
        var head: [UInt8] =
            grpcStatus == nil ? Self.beginHead(status, reason.reasonPhrase, date) : Self.beginHead(200, "OK", date)
        if let grpcStatus {
            head.append(text: "Content-Type: application/grpc\r\nGrpc-Status: \(grpcStatus)\r\n")
            head.append(text: "Grpc-Message: \(reason.name)\r\nContent-Length: 0\r\n")
        } else {
            text.writeHeaders(to: &head)
        }
        head += self.proxyStatusStart
        head.append(literal: "error=")
        head.append(literal: reason.proxyStatusErrorType)
        head.append(literal: "\r\n")
        if let retryAfterSeconds { head.appendHeader("Retry-After", text: String(retryAfterSeconds)) }
        return ByteBuffer(
            localHead: &head,
            hstsValue: hstsValue,
            connection: connection,
            body: hasBody ? text.body : []
        )
    }

    /// Serializes a response that replaces a backend's error response.
    ///
    /// - Parameters:
    ///   - status: The backend's status.
    ///   - headerLines: The backend's header lines to keep.
    ///   - errorBody: The body.
    ///   - connection: The `Connection` header, if any.
    ///   - hasBody: False for a HEAD request.
    ///   - date: The `Date` value.
    ///   - hstsValue: The `Strict-Transport-Security` value, if any.
    /// - Returns: The complete response.
    func response(
        status: Int,
        headerLines: [UInt8],
        errorBody: ErrorBody,
        connection: DownstreamConnectionHeader,
        hasBody: Bool,
        date: String,
        hstsValue: [UInt8]?
    ) -> ByteBuffer {
        var head: [UInt8] = Self.beginHead(status, ReasonPhrase.forStatus(status), date)
        errorBody.writeHeaders(to: &head)
        head += headerLines
        head += self.proxyStatusStart
        head.append(literal: "received-status=")
        head.append(text: String(status))
        head.append(literal: "\r\n")
        let body: [UInt8] = hasBody ? errorBody.body : []
        return ByteBuffer(localHead: &head, hstsValue: hstsValue, connection: connection, body: body)
    }

    private static func beginHead(_ status: Int, _ phrase: StaticString, _ date: String) -> [UInt8] {
        var head: [UInt8] = []
        head.reserveCapacity(512)
        head.appendStatusLine(status, phrase)
        head.appendHeader("Date", text: date)
        return head
    }

    /// Formats a name as a token (RFC 9651 section 3.3.4) if possible, otherwise as a string.
    static func structuredFieldItem(_ name: String) -> String {
        let isToken =
            name.utf8.first.map { UInt8(ascii: "a")...UInt8(ascii: "z") ~= $0 | 0x20 } ?? false
            && name.utf8.allSatisfy { byte in
                switch byte {
                case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                    UInt8(ascii: "0")...UInt8(ascii: "9"):
                    true
                default: "!#$%&'*+-.^_`|~:/".utf8.contains(byte)
                }
            }
        if isToken { return name }
        let escaped = name.unicodeScalars.map { scalar -> String in
            switch scalar {
            case "\"", "\\": "\\\(scalar)"
            case " "..."~": String(scalar)
            default: "?"
            }
        }
        return "\"\(escaped.joined())\""
    }
}
