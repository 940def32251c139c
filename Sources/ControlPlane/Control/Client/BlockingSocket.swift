import ApusConfiguration
import Base
import Glibc

/// A connected, blocking stream socket for CLI commands.
struct BlockingSocket: ~Copyable {
    private let descriptor: Int32

    /// An `errno` or a getaddrinfo(3) error.
    enum Failure: Error {
        case system(Int32)
        case resolution(String)
        case pathTooLong

        var message: String {
            switch self {
            case .system(EAGAIN): "timed out"
            case .system(let code): String(cString: strerror(code))
            case .resolution(let text): text
            case .pathTooLong: "the path is too long for a socket"
            }
        }
    }

    /// Connects to an endpoint.
    ///
    /// `timeout` applies to connecting and to each read and write.
    init(to endpoint: Endpoint, timeout: Duration) throws(Failure) {
        var failure = Failure.resolution("no address")
        for address in try Self.resolveAddresses(of: endpoint) {
            let descriptor = socket(address.family, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
            guard descriptor >= 0 else { throw .system(errno) }
            Self.setTimeout(timeout, on: descriptor)
            if address.connect(descriptor) == 0 {
                self.descriptor = descriptor
                return
            }
            // connect(2) reports a timeout by SO_SNDTIMEO as EINPROGRESS.
            failure = .system(errno == EINPROGRESS ? EAGAIN : errno)
            close(descriptor)
        }
        throw failure
    }

    deinit { close(descriptor) }

    func send(_ bytes: [UInt8]) throws(Failure) {
        var sent = 0
        while sent < bytes.count {
            let count = bytes[sent...].withUnsafeBytes {
                Glibc.send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL))
            }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw .system(errno) }
            sent += count
        }
    }

    /// Receives up to 64 KiB.
    ///
    /// Returns an empty array at EOF.
    func receive() throws(Failure) -> [UInt8] {
        var chunk = [UInt8](repeating: 0, count: 65_536)
        while true {
            let count = recv(descriptor, &chunk, chunk.count, 0)
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else { throw .system(errno) }
            return Array(chunk[..<count])
        }
    }

    private static func setTimeout(_ timeout: Duration, on descriptor: Int32) {
        let (seconds, attoseconds) = timeout.components
        var value = timeval(tv_sec: Int(seconds), tv_usec: Int(attoseconds / 1_000_000_000_000))
        let size = socklen_t(MemoryLayout<timeval>.size)
        setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &value, size)
        setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &value, size)
    }

    private static func resolveAddresses(of endpoint: Endpoint) throws(Failure) -> [SocketAddressBytes] {
        switch endpoint {
        case .unix(let path):
            guard let address = SocketAddressBytes(unixPath: path) else { throw .pathTooLong }
            return [address]
        case .ip(let host, let port), .host(let host, let port):
            do throws(BlockingHostResolver.Failure) {
                return try BlockingHostResolver.addresses(of: host, port: port)
            } catch {
                throw .resolution(error.message)
            }
        }
    }
}
