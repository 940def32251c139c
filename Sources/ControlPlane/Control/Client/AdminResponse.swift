import HTTPWire

/// A complete HTTP response to a request sent with `Connection: close`.
struct AdminResponse {
    var status: Int
    var body: [UInt8]

    enum Failure: Error {
        case malformed
        case truncated

        var message: String {
            switch self {
            case .malformed: "not HTTP/1.1 with a Content-Length"
            case .truncated: "the response is truncated"
            }
        }
    }

    /// Parses the bytes received before the connection closed.
    ///
    /// The admin API always sends `Content-Length`, so a response without it is not from Apus.
    init(_ bytes: [UInt8]) throws(Failure) {
        let parser = HeadParser()
        let outcome = bytes.withUnsafeBytes {
            parser.parseResponse($0, limits: HeadLimits(headerSize: 16_384, headerCount: 64), requestMethod: .get)
        }
        switch outcome {
        case .incomplete: throw .truncated
        case .failed: throw .malformed
        case .complete(let headLength):
            guard case .length(let length) = parser.response.framing else { throw .malformed }
            let rest = bytes[headLength...]
            guard length <= rest.count else { throw .truncated }
            status = parser.response.status
            body = Array(rest.prefix(Int(length)))
        }
    }
}
