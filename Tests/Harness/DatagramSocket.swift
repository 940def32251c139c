import ApusConfiguration
import Base
import Glibc
import NIOCore

/// A blocking UDP socket whose calls have a deadline.
final class DatagramSocket: Sendable {
    let descriptor: CInt

    /// Binds to `endpoint`, by default on an ephemeral port.
    init(at endpoint: Endpoint = .ip("127.0.0.1", port: 0)) throws {
        let address = try TestSocket.address(endpoint)
        let type = CInt(SOCK_DGRAM.rawValue) | CInt(SOCK_CLOEXEC.rawValue)
        self.descriptor = socket(CInt(address.protocol.rawValue), type, 0)
        guard self.descriptor >= 0 else { throw WireError.system("socket", errno) }
        TestSocket.setDeadline(seconds: TestSocket.deadlineSeconds, on: self.descriptor)
        guard address.withSockAddr({ bind(self.descriptor, $0, socklen_t($1)) }) == 0 else {
            throw WireError.system("bind", errno)
        }
    }

    /// A client of a listener, which only receives datagrams from the address that it sends to.
    convenience init(to endpoint: Endpoint, from source: Endpoint? = nil) throws {
        let address = try TestSocket.address(endpoint)
        let any = Endpoint.ip(address.protocol == .inet6 ? "::" : "0.0.0.0", port: 0)
        try self.init(at: source ?? any)
        guard address.withSockAddr({ connect(self.descriptor, $0, socklen_t($1)) }) == 0 else {
            throw WireError.system("connect", errno)
        }
    }

    /// A socket that reserves a port and refuses datagrams, since it is connected to itself.
    static func refusing() throws -> DatagramSocket {
        let socket = try DatagramSocket()
        try socket.connectToItself()
        return socket
    }

    /// Refuses all datagrams from now on.
    func connectToItself(at host: String = "127.0.0.1") throws {
        let own = try TestSocket.address(.ip(host, port: self.port))
        guard own.withSockAddr({ connect(self.descriptor, $0, socklen_t($1)) }) == 0 else {
            throw WireError.system("connect", errno)
        }
    }

    deinit { close(self.descriptor) }

    var port: Int { TestSocket.port(of: self.descriptor) }

    /// Sends a datagram to the address that the socket is connected to.
    func send(_ text: String) throws {
        guard Glibc.send(self.descriptor, text, text.utf8.count, 0) == text.utf8.count else {
            throw WireError.system("send", errno)
        }
    }

    /// The next datagram.
    func receive() throws -> String { try self.receiveFrom().text }

    /// Sends a datagram and returns the next one that is received.
    func exchange(_ text: String) throws -> String {
        try self.send(text)
        return try self.receive()
    }

    /// The next datagram and its sender.
    func receiveFrom() throws -> (text: String, sender: sockaddr_storage, senderSize: socklen_t) {
        var bytes = [UInt8](repeating: 0, count: 65_536)
        var sender = sockaddr_storage()
        var size = socklen_t(MemoryLayout<sockaddr_storage>.size)
        let count = withUnsafeMutablePointer(to: &sender) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                recvfrom(self.descriptor, &bytes, bytes.count, 0, $0, &size)
            }
        }
        guard count >= 0 else {
            throw errno == EAGAIN ? WireError.hang("waiting for a datagram") : WireError.system("recvfrom", errno)
        }
        return (String(decoding: bytes[..<count], as: UTF8.self), sender, size)
    }

    /// Sends a datagram to an address.
    func send(_ text: String, to name: sockaddr_storage, size: socklen_t) {
        var name = name
        _ = withUnsafePointer(to: &name) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                sendto(self.descriptor, text, text.utf8.count, 0, $0, size)
            }
        }
    }
}
