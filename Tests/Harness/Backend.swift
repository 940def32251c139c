import ApusConfiguration
import Base
import Glibc
import NIOCore
import TestSupport

/// A scripted backend that records what it receives.
///
/// Each connection runs on its own thread.
final class Backend: Sendable {
    /// Serves one connection, which is closed when the script returns or throws.
    typealias Script = @Sendable (BackendConnection) throws -> Void

    /// Everything the backend has received so far.
    struct Record: Sendable {
        /// Connections accepted.
        var connections = 0
        /// The indices of closed connections, in closing order.
        var ended: [Int] = []
        /// Bytes received on all connections.
        var byteCount = 0
        /// The first received bytes, up to about 1 MiB.
        var bytes: [UInt8] = []
        /// The requests, each with its zero-based connection index.
        var requests: [(connection: Int, message: Message)] = []

        var targets: [String] { requests.map(\.message.target) }
    }

    let endpoint: Endpoint
    let record = Monitor(Record())
    private let descriptor: CInt
    private let streams = Monitor<[ByteStream]>([])
    private let isStopped = Monitor(false)
    private let isListening: Bool
    /// Keeps other tests off the port after ``stop()``, so that connections are refused.
    private let reservation: RefusingPort?

    /// Listens at `endpoint`, by default on an ephemeral loopback port.
    init(at endpoint: Endpoint = .ip("127.0.0.1", port: 0), _ script: @escaping Script) throws {
        var endpoint = endpoint
        if case .ip(let host, let port) = endpoint {
            let reservation = try RefusingPort(host: host, port: port)
            endpoint = .ip(host, port: reservation.number)
            self.reservation = reservation
        } else {
            self.reservation = nil
        }
        self.endpoint = endpoint
        let fd = try TestSocket.bind(endpoint, reusesAddress: true)
        guard listen(fd, 1_024) == 0 else { throw WireError.system("listen", errno) }
        // `accept` has no deadline: it returns when the socket is shut down.
        TestSocket.setDeadline(on: fd)
        self.descriptor = fd
        self.isListening = true
        let record = self.record
        let streams = self.streams
        startThread { Self.accept(fd, record, streams, script) }
    }

    private init(refusingAt descriptor: CInt) {
        self.descriptor = descriptor
        self.isListening = false
        self.reservation = nil
        self.endpoint = .ip("127.0.0.1", port: TestSocket.port(of: descriptor))
    }

    /// A backend that reserves a port but refuses connections.
    static func refusing() throws -> Backend {
        Backend(refusingAt: try TestSocket.bind(.ip("127.0.0.1", port: 0)))
    }

    /// A keep-alive backend that sends the same response to every request.
    static func responding(_ response: String = RawResponse.ok(), at endpoint: Endpoint = .ip("127.0.0.1", port: 0))
        throws
        -> Backend
    {
        try Backend(at: endpoint) { connection in
            while try connection.request() != nil { try connection.send(response) }
        }
    }

    /// The address in configuration syntax.
    var address: String {
        switch endpoint {
        case .ip(let host, let port): host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
        case .host(let name, let port): "\(name):\(port)"
        case .unix(let path): "unix:\(path)"
        }
    }

    var port: Int { if case .ip(_, let port) = endpoint { port } else { 0 } }

    /// Requests seen so far.
    var requests: [Message] { record.now.requests.map(\.message) }

    /// Closes the listening socket and all connections.
    func stop() {
        // Close only once, because the descriptor may be reused.
        guard
            isStopped.update({ was in
                defer { was = true }; return !was
            })
        else { return }
        // The accepting thread closes the socket then.
        if isListening { shutdown(descriptor, CInt(SHUT_RDWR)) } else { close(descriptor) }
        for stream in streams.now { stream.interrupt() }
        if case .unix(let path) = endpoint { unlink(path) }
    }

    private static func accept(
        _ descriptor: CInt,
        _ record: Monitor<Record>,
        _ streams: Monitor<[ByteStream]>,
        _ script: @escaping Script
    ) {
        while true {
            let fd = Glibc.accept(descriptor, nil, nil)
            if fd < 0, errno == EINTR || errno == ECONNABORTED { continue }
            guard fd >= 0 else { break }
            // A test that waits for the node to close this connection must time out before the backend closes it.
            TestSocket.setDeadline(seconds: 2 * TestSocket.deadlineSeconds, on: fd)
            TestSocket.set(CInt(TCP_NODELAY), to: 1, level: CInt(IPPROTO_TCP), on: fd)
            let index = record.update { record in
                record.connections += 1
                return record.connections - 1
            }
            let stream = ByteStream(fd) { bytes in
                record.update { record in
                    record.byteCount += bytes.count
                    if record.bytes.count < 1 << 20 { record.bytes += bytes }
                }
            }
            streams.update { $0.append(stream) }
            let connection = BackendConnection(index: index, stream: stream, record: record)
            startThread {
                try? script(connection)
                stream.close()
                record.update { $0.ended.append(index) }
            }
        }
        close(descriptor)
    }
}

/// One connection of a backend.
struct BackendConnection: Sendable {
    /// The number of connections that were accepted before it.
    let index: Int
    let stream: ByteStream
    let record: Monitor<Backend.Record>

    /// Reads and records the next request; nil if the peer closed the connection.
    func request() throws -> Message? {
        guard let message = try stream.readRequest() else { return nil }
        record.update { $0.requests.append((index, message)) }
        return message
    }

    /// Reads and records the next request head, leaving the body unread.
    func head() throws -> Message? {
        guard let message = try stream.readHead() else { return nil }
        record.update { $0.requests.append((index, message)) }
        return message
    }

    func send(_ text: String) throws { try stream.send(text) }
    func send(_ bytes: [UInt8]) throws { try stream.send(bytes) }

    /// Blocks until the peer closes or resets the connection.
    func waitForEnd() { _ = try? stream.drainToEnd() }

    func reset() { stream.reset() }
    func finish() { stream.finish() }
}
