import EventLoops
import HTTPWire
import NIOCore
import Routing

/// The response to a `forward_auth` subrequest.
struct ForwardAuthResponse {
    private static let headLimits = HeadLimits(headerSize: 65_536, headerCount: 200)
    /// Hop-by-hop and framing headers, which are not copied to the client.
    private static let headersNotForwarded: Set<String> = [
        "connection", "keep-alive", "transfer-encoding", "content-length", "date", "trailer", "proxy-status",
    ]

    let status: Int
    let headers: [RawHeader]
    private let body: ByteBuffer

    /// Parses a complete response, or returns nil if it is incomplete or invalid.
    init?(_ bytes: ByteBuffer, parser: HeadParser) {
        var rest = bytes
        var headers: [RawHeader] = []
        let head = rest.readWithUnsafeReadableBytes { raw -> (Int, ResponseHead?) in
            guard case .complete(let length) = parser.parseResponse(raw, limits: Self.headLimits, requestMethod: .get)
            else {
                return (0, nil)
            }
            headers = (0..<parser.headerCount).map { index in
                let field = parser.header(index)
                return (String(decoding: field.name.slice(of: raw), as: UTF8.self), Array(field.value.slice(of: raw)))
            }
            return (length, parser.response)
        }
        guard let head, head.status >= 200 else { return nil }
        var body = ByteBuffer()
        var reader = BodyReader(head.framing)
        guard reader.isComplete || reader.read(&rest, as: .plain, emit: { body.writeImmutableBuffer($0) }) == .complete
        else { return nil }
        self.status = head.status
        self.headers = headers
        self.body = body
    }

    /// The log text that explains why the auth service rejected the request.
    ///
    /// An error in `Proxy-Status` means that a proxy, usually this node, generated the response instead of the service.
    var rejectionReason: String {
        for header in self.headers where self.status >= 500 && header.name.lowercased() == "proxy-status" {
            guard let parameter = header.value.firstRange(of: "; error=".utf8) else { continue }
            let errorType: ArraySlice<UInt8> = header.value[parameter.upperBound...].prefix {
                $0 == UInt8(ascii: "_") || (UInt8(ascii: "a")...UInt8(ascii: "z")).contains($0)
            }
            return "request to auth service failed: \(String(decoding: errorType, as: UTF8.self))"
        }
        return "auth service returned \(self.status)"
    }

    /// The response as relayed to the client.
    var responseForClient: RouteGeneratedResponse {
        var head = ByteBuffer(string: "HTTP/1.1 \(self.status) \(ReasonPhrase.forStatus(self.status))\r\n")
        for field in self.headers where !Self.headersNotForwarded.contains(field.name.lowercased()) {
            head.write(field)
        }
        if self.status != 304 { head.writeString("Content-Length: \(self.body.readableBytes)\r\n") }
        return RouteGeneratedResponse(status: self.status, head: head, body: self.body)
    }
}

extension ByteBuffer {
    mutating func write(_ header: RawHeader) {
        self.writeString("\(header.name): ")
        self.writeBytes(header.value)
        self.writeString("\r\n")
    }
}
