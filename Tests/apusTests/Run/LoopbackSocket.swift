import Base
import Glibc
import NIOCore
import Testing

/// A blocking TCP socket on 127.0.0.1, whose timeout only catches hangs.
final class LoopbackSocket {
    let descriptor: CInt

    private init(_ descriptor: CInt = socket(AF_INET, CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)) throws {
        try #require(descriptor >= 0)
        self.descriptor = descriptor
        var timeout = timeval(tv_sec: 90, tv_usec: 0)
        setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &timeout, socklen_t(MemoryLayout<timeval>.size))
    }

    deinit { close(self.descriptor) }

    /// Listens on a port that the kernel chooses.
    static func listening() throws -> LoopbackSocket {
        let socket = try LoopbackSocket()
        let address = try SocketAddress(ipAddress: "127.0.0.1", port: 0)
        try #require(address.withSockAddr { bind(socket.descriptor, $0, socklen_t($1)) } == 0)
        try #require(listen(socket.descriptor, 128) == 0)
        return socket
    }

    static func connected(toPort port: Int) throws -> LoopbackSocket {
        let socket = try LoopbackSocket()
        let address = try SocketAddress(ipAddress: "127.0.0.1", port: port)
        try #require(address.withSockAddr { connect(socket.descriptor, $0, socklen_t($1)) } == 0)
        return socket
    }

    var address: String { "127.0.0.1:\(SocketAddressBytes(boundTo: self.descriptor)?.ipComponents?.port ?? 0)" }

    func accept() throws -> LoopbackSocket { try LoopbackSocket(Glibc.accept(self.descriptor, nil, nil)) }

    /// Opens a connection to this listening socket, and sends a GET request after `prefix`.
    func request(_ path: String, after prefix: String = "") throws -> LoopbackSocket {
        let client = try LoopbackSocket()
        try #require(SocketAddressBytes(boundTo: self.descriptor)?.connect(client.descriptor) == 0)
        client.send("\(prefix)GET \(path) HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n")
        return client
    }

    func send(_ text: String) { Glibc.send(self.descriptor, text, text.utf8.count, CInt(MSG_NOSIGNAL)) }

    /// Discards input up to and including `text`.
    func read(through text: String) throws {
        var (input, byte) = ([UInt8](), UInt8(0))
        while !input.suffix(text.utf8.count).elementsEqual(text.utf8) {
            let count = recv(self.descriptor, &byte, 1, 0)
            if count < 0, errno == EINTR { continue }
            try #require(count == 1)
            input.append(byte)
        }
    }

    /// Reads until the peer closes the connection, and returns the status code of the response.
    func status() throws -> Int {
        defer { shutdown(self.descriptor, CInt(SHUT_RDWR)) }
        var (response, buffer) = ([UInt8](), [UInt8](repeating: 0, count: 4_096))
        while true {
            let count = recv(self.descriptor, &buffer, buffer.count, 0)
            if count > 0 { response += buffer.prefix(count) } else if count == 0 || errno != EINTR { break }
        }
        return try #require(Int(String(decoding: response.dropFirst("HTTP/1.1 ".count).prefix(3), as: UTF8.self)))
    }
}
