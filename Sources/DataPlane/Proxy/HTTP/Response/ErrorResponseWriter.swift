import HTTPWire
import NIOCore
import Routing

/// Serializes locally generated error responses, with `Proxy-Status` (RFC 9209).
struct ErrorResponseWriter: Sendable {
    let nodeName: String
    /// The node name as a `Proxy-Status` item: a token if possible, otherwise a quoted string.
    private let proxyStatusNodeName: String

    init(nodeName: String) {
        self.nodeName = nodeName
        self.proxyStatusNodeName = Self.structuredFieldItem(nodeName)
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
        var bytes = ByteBuffer()
        if let grpcStatus {
            bytes.writeString("HTTP/1.1 200 OK\r\nDate: \(date)\r\nContent-Type: application/grpc\r\n")
            bytes.writeString("Grpc-Status: \(grpcStatus)\r\nGrpc-Message: \(reason.name)\r\n")
        } else {
            bytes.writeString("HTTP/1.1 \(status) ")
            bytes.writeStaticString(reason.reasonPhrase)
            bytes.writeString("\r\nDate: \(date)\r\n")
            text.writeContentType(to: &bytes)
        }
        bytes.writeString("Content-Length: \(text.body.count)\r\n")
        bytes.writeString("Proxy-Status: \(self.proxyStatusNodeName); error=")
        bytes.writeStaticString(reason.proxyStatusErrorType)
        if let retryAfterSeconds { bytes.writeString("\r\nRetry-After: \(retryAfterSeconds)") }
        bytes.writeString("\r\n")
        self.finishHead(&bytes, connection, hstsValue)
        if hasBody { bytes.writeBytes(text.body) }
        return bytes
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
        var bytes = ByteBuffer()
        bytes.writeString("HTTP/1.1 \(status) \(ReasonPhrase.forStatus(status))\r\nDate: \(date)\r\n")
        errorBody.writeContentType(to: &bytes)
        bytes.writeString("Content-Length: \(errorBody.body.count)\r\n")
        bytes.writeBytes(headerLines)
        bytes.writeString("Proxy-Status: \(self.proxyStatusNodeName); received-status=\(status)\r\n")
        self.finishHead(&bytes, connection, hstsValue)
        if hasBody { bytes.writeBytes(errorBody.body) }
        return bytes
    }

    /// Writes the last headers and the empty line.
    private func finishHead(
        _ bytes: inout ByteBuffer,
        _ connection: DownstreamConnectionHeader,
        _ hstsValue: [UInt8]?
    ) {
        if let hstsValue {
            bytes.writeStaticString("Strict-Transport-Security: ")
            bytes.writeBytes(hstsValue)
            bytes.writeString("\r\n")
        }
        switch connection {
        case .none: bytes.writeString("\r\n")
        case .close: bytes.writeString("Connection: close\r\n\r\n")
        case .keepAlive: bytes.writeString("Connection: keep-alive\r\n\r\n")
        }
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
