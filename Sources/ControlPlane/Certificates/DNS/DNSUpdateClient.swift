import ApusConfiguration
import Base
import Glibc
import NIOCore

/// A blocking DNS client that sends one message over TCP and reads the response.
enum DNSUpdateClient {
    /// Why no response was received.
    struct Failure: Error {
        /// The system's error message.
        var text: String

        fileprivate static var fromErrno: Failure { Failure(text: String(cString: strerror(errno))) }
    }

    /// The timeout for connecting and for each read or write.
    private static let timeoutSeconds = 10

    static func sendRequest(to server: Endpoint, message: [UInt8]) throws(Failure) -> [UInt8] {
        guard case .ip(let host, let port) = server, let address = try? SocketAddress(ipAddress: host, port: port)
        else {
            throw Failure(text: "no address")
        }
        let kind = CInt(SOCK_STREAM.rawValue) | CInt(SOCK_CLOEXEC.rawValue)
        let descriptor = socket(CInt(address.protocol.rawValue), kind, 0)
        guard descriptor >= 0 else { throw .fromErrno }
        defer { close(descriptor) }
        var time = timeval(tv_sec: self.timeoutSeconds, tv_usec: 0)
        for option in [SO_RCVTIMEO, SO_SNDTIMEO] {
            setsockopt(descriptor, SOL_SOCKET, option, &time, socklen_t(MemoryLayout<timeval>.size))
        }
        guard address.withSockAddr({ connect(descriptor, $0, socklen_t($1)) }) == 0 else { throw .fromErrno }
        // DNS over TCP prefixes each message with its length.
        let framed = [UInt8(message.count >> 8), UInt8(message.count & 255)] + message
        guard send(descriptor, framed, framed.count, CInt(MSG_NOSIGNAL)) == framed.count else { throw .fromErrno }
        let length = try self.receive(byteCount: 2, from: descriptor)
        return try self.receive(byteCount: Int(length[0]) << 8 | Int(length[1]), from: descriptor)
    }

    private static func receive(byteCount count: Int, from descriptor: CInt) throws(Failure) -> [UInt8] {
        var bytes: [UInt8] = []
        while bytes.count < count {
            var part = [UInt8](repeating: 0, count: count - bytes.count)
            let got = recv(descriptor, &part, part.count, 0)
            guard got != 0 else { throw Failure(text: "connection closed") }
            guard got > 0 else { throw .fromErrno }
            bytes += part[..<got]
        }
        return bytes
    }
}
