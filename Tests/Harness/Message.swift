/// A parsed request or response.
struct Message: Sendable {
    var startLine: String
    var headers: [(name: String, value: String)] = []
    var body: [UInt8] = []
    var trailers: [(name: String, value: String)] = []

    /// The first value of a header, ignoring the name's case.
    subscript(name: String) -> String? { values(name).first }

    func values(_ name: String) -> [String] {
        headers.filter { $0.name.lowercased() == name.lowercased() }.map(\.value)
    }

    /// The `name=value` pair of the named Set-Cookie, if any.
    func cookie(_ name: String = "apus-main") -> String? {
        values("set-cookie").first { $0.hasPrefix("\(name)=") }.map { String($0.prefix { $0 != ";" }) }
    }

    var text: String { String(decoding: body, as: UTF8.self) }
    var status: Int { Int(startLine.split(separator: " ").dropFirst().first ?? "") ?? 0 }
    var method: String { String(startLine.prefix { $0 != " " }) }
    var target: String { String(startLine.split(separator: " ").dropFirst().first ?? "") }
    var isChunked: Bool { self["transfer-encoding"] != nil }
}

extension ByteStream {
    /// A head without its body; nil when the stream ends before its first byte.
    func readHead() throws -> Message? {
        guard let startLine = try readLine() else { return nil }
        return Message(startLine: startLine, headers: try readHeaders())
    }

    /// A whole request; nil when the stream ends before its first byte.
    func readRequest() throws -> Message? {
        guard var message = try readHead() else { return nil }
        try readBody(of: &message)
        return message
    }

    /// Reads a request body according to its headers.
    func readBody(of message: inout Message) throws {
        if message.isChunked {
            try readChunks(into: &message)
        } else if let length = message["content-length"].flatMap(Int.init) {
            message.body = try read(length)
        }
    }

    /// A whole response.
    func readResponse(toHead: Bool = false) throws -> Message {
        guard var message = try readHead() else { throw WireError.truncated }
        guard message.startLine.hasPrefix("HTTP/1.1 "), message.status >= 100 else {
            throw WireError.malformed(message.startLine)
        }
        if toHead || message.status < 200 || message.status == 204 || message.status == 304 { return message }
        if message.isChunked || message["content-length"] != nil {
            guard !message.isChunked || message["content-length"] == nil else {
                throw WireError.malformed("two framings")
            }
            try readBody(of: &message)
        } else {
            message.body = try readToEnd()
        }
        return message
    }

    private func readHeaders() throws -> [(name: String, value: String)] {
        var headers: [(name: String, value: String)] = []
        while true {
            guard let line = try readLine() else { throw WireError.truncated }
            if line.isEmpty { return headers }
            guard let colon = line.firstIndex(of: ":") else { throw WireError.malformed(line) }
            var value = line[line.index(after: colon)...].drop { $0 == " " || $0 == "\t" }
            while value.hasSuffix(" ") || value.hasSuffix("\t") { value.removeLast() }
            headers.append((String(line[..<colon]), String(value)))
        }
    }

    private func readChunks(into message: inout Message) throws {
        while true {
            guard let line = try readLine() else { throw WireError.truncated }
            guard let size = Int(line.prefix { $0 != ";" }, radix: 16) else { throw WireError.malformed(line) }
            if size == 0 { break }
            message.body += try read(size)
            guard try read(2) == [13, 10] else { throw WireError.malformed("a chunk without its end") }
        }
        message.trailers = try readHeaders()
    }
}
