/// The reason a message head was rejected.
///
/// `reason` describes each case.
package enum HeadParseError: Error, Equatable, Sendable, CaseIterable {
    case emptyLinesBeforeRequest
    case malformedMethod
    case malformedRequestLine
    case malformedTarget
    case malformedVersion
    case malformedStatusLine
    case bareLineFeed
    case bareCarriageReturn
    case foldedLine
    case malformedHeaderName
    case spaceBeforeColon
    case malformedHeaderValue
    case missingHost
    case duplicateHost
    case malformedHost
    case malformedContentLength
    case differingContentLengths
    case contentLengthWithTransferEncoding
    case malformedTransferEncoding
    case transferEncodingInHTTP10
    case malformedConnection
    case tooManyConnectionOptions
    case headTooLarge
    case targetTooLong
    case tooManyHeaders
    case connectUnsupported
    case transferCodingUnsupported
    case versionUnsupported

    /// The status for a request rejected with this error: 400, 414, 431, 501 or 505.
    ///
    /// The same errors in a backend response result in 502.
    package var status: Int {
        switch self {
        case .targetTooLong: 414
        case .headTooLarge, .tooManyHeaders: 431
        case .connectUnsupported, .transferCodingUnsupported: 501
        case .versionUnsupported: 505
        default: 400
        }
    }

    /// A description of the parse error, for logs.
    package var reason: StaticString {
        switch self {
        case .emptyLinesBeforeRequest: "more than two empty lines before the request line"
        case .malformedMethod: "invalid request method (not an HTTP token)"
        case .malformedRequestLine: "the request line is not METHOD SP TARGET SP VERSION"
        case .malformedTarget: "the request target is malformed"
        case .malformedVersion: "the protocol version is malformed"
        case .malformedStatusLine: "the status line is malformed"
        case .bareLineFeed: "a line feed without a carriage return"
        case .bareCarriageReturn: "a carriage return without a line feed"
        case .foldedLine: "header line begins with whitespace (obsolete line folding)"
        case .malformedHeaderName: "invalid header name"
        case .spaceBeforeColon: "whitespace between header name and colon"
        case .malformedHeaderValue: "control character in header value"
        case .missingHost: "missing Host header"
        case .duplicateHost: "duplicate Host header"
        case .malformedHost: "invalid host in the Host header or request target"
        case .malformedContentLength: "Content-Length is not a number or is too large"
        case .differingContentLengths: "differing Content-Length values"
        case .contentLengthWithTransferEncoding: "both Content-Length and Transfer-Encoding"
        case .malformedTransferEncoding: "Transfer-Encoding must end with a single chunked coding"
        case .transferEncodingInHTTP10: "Transfer-Encoding in an HTTP/1.0 message"
        case .malformedConnection: "malformed Connection header"
        case .tooManyConnectionOptions: "too many options in Connection header"
        case .headTooLarge: "headers too large"
        case .targetTooLong: "request target too long"
        case .tooManyHeaders: "too many headers"
        case .connectUnsupported: "the CONNECT method is not supported"
        case .transferCodingUnsupported: "a transfer coding other than chunked is not supported"
        case .versionUnsupported: "unsupported HTTP version (expected HTTP/1.x)"
        }
    }
}

/// The result of parsing a head.
package enum HeadParseResult: Equatable, Sendable {
    /// The input is valid so far, but more bytes are needed.
    case incomplete
    /// A complete head of `length` bytes, including leading empty lines and the final one.
    case complete(length: Int)
    /// The head is invalid, and further bytes on the connection cannot be trusted.
    case failed(HeadParseError)
}

/// Thrown when the scanner cannot reach the end of a head.
enum HeadScanError: Error {
    case incomplete
    case failed(HeadParseError)
}
