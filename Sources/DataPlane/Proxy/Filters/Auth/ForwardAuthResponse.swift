import EventLoops
import HTTPWire
import NIOCore
import Routing

/// The response to a `forward_auth` subrequest.
struct ForwardAuthResponse {
    private static let headLimits = HeadLimits(headerSize: 65_536, headerCount: 200)
    /// Hop-by-hop and framing headers, which are not copied to the client.
    private static let headersNotForwarded: [StaticString] = [
        "connection", "keep-alive", "transfer-encoding", "content-length", "date", "trailer", "proxy-status",
    ]

    let status: Int
    /// The response as received, of which only the head is read.
    private let head: ByteBuffer
    private let body: ByteBuffer

    /// Parses a complete response, or returns nil if it is incomplete or invalid.
    init?(_ bytes: ByteBuffer, parser: HeadParser) {
        var rest = bytes
        let head = rest.readWithUnsafeReadableBytes { raw -> (Int, ResponseHead?) in
            guard case .complete(let length) = parser.parseResponse(raw, limits: Self.headLimits, requestMethod: .get)
            else {
                return (0, nil)
            }
            return (length, parser.response)
        }
        guard let head, head.status >= 200 else { return nil }
        var body = ByteBuffer()
        var reader = BodyReader(head.framing)
        guard reader.isComplete || reader.read(&rest, as: .plain, emit: { body.writeImmutableBuffer($0) }) == .complete
        else { return nil }
        self.status = head.status
        self.head = bytes
        self.body = body
    }

    /// Returns the values of a header, under the given spelling of its name.
    func headers(named name: String) -> [RawHeader] {
        var found: [RawHeader] = []
        self.head.withUnsafeReadableBytes { head in
            name.withBytes { wanted in
                for line in HeaderLines(head) where ASCII.equalsIgnoringCase(line.name, wanted) {
                    found.append((name, Array(line.value)))
                }
            }
        }
        return found
    }

    /// The log text that explains why the auth service rejected the request.
    ///
    /// An error in `Proxy-Status` means that a proxy, usually this node, generated the response instead of the service.
    var rejectionReason: String {
        for header in self.status >= 500 ? self.headers(named: "proxy-status") : [] {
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
        var head: [UInt8] = []
        head.appendStatusLine(self.status)
        self.head.withUnsafeReadableBytes { received in
            for line in HeaderLines(received) where !Self.headersNotForwarded.contains(where: line.isNamed) {
                head.appendHeader(line.name, line.value)
            }
        }
        if self.status != 304 { head.appendHeader("Content-Length", text: String(self.body.readableBytes)) }
        return RouteGeneratedResponse(status: self.status, head: head, body: Array(self.body.readableBytesView))
    }
}

extension ByteBuffer {
    mutating func write(_ header: RawHeader) {
        self.writeString("\(header.name): ")
        self.writeBytes(header.value)
        self.writeString("\r\n")
    }
}
