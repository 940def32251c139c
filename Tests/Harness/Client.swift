import ApusConfiguration
import Base
import Glibc

/// A test client that sends raw bytes.
struct Client: Sendable {
    let stream: ByteStream

    init(_ endpoint: Endpoint, from source: Endpoint? = nil, receiveBuffer: Int? = nil) throws {
        stream = ByteStream(try TestSocket.connect(endpoint, from: source, receiveBuffer: receiveBuffer))
    }

    func send(_ text: String) throws { try stream.send(text) }
    func send(_ bytes: [UInt8]) throws { try stream.send(bytes) }

    /// The next response.
    func response(toHead: Bool = false) throws -> Message { try stream.readResponse(toHead: toHead) }

    /// Sends a raw request and reads its response.
    func exchange(_ request: String) throws -> Message {
        try send(request)
        return try response(toHead: request.hasPrefix("HEAD "))
    }

    /// Sends a GET request and reads its response.
    func get(_ path: String = "/", _ headers: String...) throws -> Message {
        try exchange(Request.get(path, headers.joined(separator: "\r\n")))
    }

    /// Whether the connection ends without another byte.
    func hasEnded() throws -> Bool { try stream.readToEnd().isEmpty }

    func finish() { stream.finish() }
    func close() { stream.close() }
    func reset() { stream.reset() }
}

/// Builds raw HTTP requests.
enum Request {
    static func get(_ path: String = "/", _ headers: String = "") -> String {
        "GET \(path) HTTP/1.1\r\nHost: a.example\r\n\(headers)\(headers.isEmpty ? "" : "\r\n")\r\n"
    }

    static func with(_ method: String, _ path: String = "/", body: String) -> String {
        "\(method) \(path) HTTP/1.1\r\nHost: a.example\r\nContent-Length: \(body.utf8.count)\r\n\r\n\(body)"
    }
}

/// Builds raw HTTP responses.
enum RawResponse {
    /// The head of a response with a chunked body.
    static let chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"

    static func ok(_ body: String = "ok", _ headers: String = "") -> String {
        status("200 OK", body, headers)
    }

    static func status(_ line: String, _ body: String = "", _ headers: String = "") -> String {
        "HTTP/1.1 \(line)\r\nContent-Length: \(body.utf8.count)\r\n\(headers)\(headers.isEmpty ? "" : "\r\n")\r\n\(body)"
    }
}
