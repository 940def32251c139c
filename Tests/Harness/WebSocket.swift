import Cryptography
import FoundationEssentials

/// One end of a WebSocket (RFC 6455) that is as strict as browsers are.
struct WebSocket: Sendable {
    /// A message in one frame, or a control frame.
    struct Frame: Equatable {
        var kind: Kind
        var payload: [UInt8]

        static func text(_ text: String) -> Frame { Frame(kind: .text, payload: Array(text.utf8)) }
    }

    /// Opcodes.
    enum Kind: UInt8 {
        case text = 1
        case binary = 2
        case close = 8
        case ping = 9
        case pong = 10
    }

    let stream: ByteStream
    /// Whether this end is the client, which has to mask its frames.
    let isClient: Bool

    private static let mask: [UInt8] = [0x12, 0x34, 0x56, 0x78]
    private static let key = Data("0123456789abcdef".utf8).base64EncodedString()

    // MARK: The opening handshake

    /// A client's request.
    static func request(_ path: String = "/", _ headers: String...) -> String {
        let own = [
            "Connection: keep-alive, Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13",
            "Sec-WebSocket-Key: \(key)",
        ]
        return Request.get(path, (own + headers).joined(separator: "\r\n"))
    }

    /// Reads the response to a client's request.
    ///
    /// - Throws: ``WireError/malformed(_:)`` unless the peer accepts.
    static func opened(on stream: ByteStream) throws -> WebSocket {
        let response = try stream.readResponse()
        guard response.status == 101, response.values("connection").map({ $0.lowercased() }) == ["upgrade"],
            response.values("upgrade").map({ $0.lowercased() }) == ["websocket"],
            response.values("sec-websocket-accept") == [accept(key)]
        else { throw WireError.malformed("\(response.startLine) \(response.headers)") }
        return WebSocket(stream: stream, isClient: true)
    }

    /// A backend's response to a request.
    static func response(to request: Message, _ headers: String = "") -> String {
        guard request["upgrade"]?.lowercased() == "websocket", request["connection"]?.lowercased() == "upgrade",
            let key = request["sec-websocket-key"]
        else { return RawResponse.status("426 Upgrade Required", "", "Upgrade: websocket\r\nConnection: upgrade") }
        let accepted = "Sec-WebSocket-Accept: \(accept(key))\r\n\(headers)"
        return "HTTP/1.1 101 Switching Protocols\r\nupgrade: websocket\r\nconnection: upgrade\r\n\(accepted)\r\n"
    }

    private static func accept(_ key: String) -> String {
        let digest = SHA1.hash(Array((key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11").utf8))
        return Data(digest).base64EncodedString()
    }

    // MARK: Frames

    func send(_ frame: Frame) throws { try stream.send(bytes(of: frame)) }

    /// A frame as this end sends it.
    func bytes(of frame: Frame) -> [UInt8] {
        let count = frame.payload.count
        let masked: UInt8 = isClient ? 0x80 : 0
        var bytes = [0x80 | frame.kind.rawValue]
        if count < 126 {
            bytes.append(masked | UInt8(count))
        } else if count <= 0xFFFF {
            bytes += [masked | 126, UInt8(count >> 8), UInt8(count & 0xFF)]
        } else {
            bytes.append(masked | 127)
            bytes += stride(from: 56, through: 0, by: -8).map { UInt8(truncatingIfNeeded: count >> $0) }
        }
        guard isClient else { return bytes + frame.payload }
        return bytes + Self.mask + Self.masked(frame.payload, Self.mask)
    }

    /// The next frame.
    func next() throws -> Frame {
        let head = try stream.read(2)
        guard head[0] & 0xF0 == 0x80, let kind = Kind(rawValue: head[0] & 0x0F), head[1] >> 7 == (isClient ? 0 : 1)
        else { throw WireError.malformed("a frame that begins with \(head)") }
        var count = Int(head[1] & 0x7F)
        if count >= 126 {
            count = try stream.read(count == 126 ? 2 : 8).reduce(0) { $0 << 8 | Int($1) }
        }
        let mask = isClient ? [] : try stream.read(4)
        let payload = try stream.read(count)
        return Frame(kind: kind, payload: isClient ? payload : Self.masked(payload, mask))
    }

    /// Sends a text and reads the next frame.
    func exchange(_ text: String) throws -> Frame {
        try send(.text(text))
        return try next()
    }

    private static func masked(_ payload: [UInt8], _ mask: [UInt8]) -> [UInt8] {
        payload.enumerated().map { index, byte in byte ^ mask[index % 4] }
    }
}

extension Client {
    /// Opens a WebSocket.
    func webSocket(_ path: String = "/") throws -> WebSocket {
        try send(WebSocket.request(path))
        return try WebSocket.opened(on: stream)
    }
}

extension BackendConnection {
    /// Echoes every message until the closing handshake.
    func echo() throws {
        let socket = WebSocket(stream: stream, isClient: false)
        while true {
            let frame = try socket.next()
            try socket.send(frame.kind == .ping ? WebSocket.Frame(kind: .pong, payload: frame.payload) : frame)
            if frame.kind == .close { return }
        }
    }
}

extension Backend {
    /// A WebSocket echo backend that responds to other requests with 426.
    static func echoing(_ headers: String = "") throws -> Backend {
        try Backend { connection in
            while let request = try connection.request() {
                let response = WebSocket.response(to: request, headers)
                try connection.send(response)
                if response.hasPrefix("HTTP/1.1 101") { return try connection.echo() }
            }
        }
    }
}
