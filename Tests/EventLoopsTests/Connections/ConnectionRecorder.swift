import ApusConfiguration
import Base
import Glibc
import NIOConcurrencyHelpers
import NIOCore

@testable import EventLoops

/// A connection delegate that records all events and reads on request.
final class ConnectionRecorder: ConnectionDelegate, @unchecked Sendable {
    enum Event: Equatable, Sendable {
        case connected
        case received(String)
        case inputEnded
        case readEnded
        case becameWritable
        case outputEnded
        case outputBroke
        case ended(CInt?)
    }

    /// The events in their order.
    let events: AsyncStream<Event>
    private let continuation: AsyncStream<Event>.Continuation
    /// Whether to request another read after each one.
    private let autoRead: Bool
    /// Whether a call to the connection is in progress.
    private var isCalling = false

    init(autoRead: Bool = true) {
        self.autoRead = autoRead
        (self.events, self.continuation) = AsyncStream.makeStream()
    }

    var connection: SocketConnection?
    /// Called once, when the connection is open.
    var whenConnected: (() -> Void)?

    private func record(_ event: Event) {
        precondition(!self.isCalling, "a function of the connection called its user")
        self.continuation.yield(event)
    }

    /// Calls functions of the connection, none of which may call back.
    func call(_ body: (SocketConnection) -> Void) {
        guard let connection = self.connection else { return }
        self.isCalling = true
        body(connection)
        self.isCalling = false
    }

    func connected() {
        self.record(.connected)
        self.whenConnected.take()?()
    }

    func received(_ bytes: ByteBuffer) { self.record(.received(String(buffer: bytes))) }
    func inputEnded() { self.record(.inputEnded) }
    func becameWritable() { self.record(.becameWritable) }
    func outputEnded() { self.record(.outputEnded) }
    func outputFailed() { self.record(.outputBroke) }

    func readCompleted() {
        self.record(.readEnded)
        if self.autoRead { self.call { $0.read() } }
    }

    func connectionEnded(_ error: (any Error)?) {
        self.record(.ended((error as? IOError)?.errnoCode))
        self.continuation.finish()
        self.connection = nil
    }
}

/// A connection on an event loop whose delegate records events.
///
/// The test drives the peer with blocking calls.
struct RecordedConnection {
    let loop: EpollEventLoop
    let recorder: ConnectionRecorder
    let peer: CInt

    /// `buffer`: The approximate size of the kernel's buffer for sent bytes; nil for the default.
    static func run(
        autoRead: Bool = true,
        buffer: CInt? = nil,
        _ body: (RecordedConnection) async throws -> Void
    ) async throws {
        let listener = try ListeningSocket.open(.ip("127.0.0.1", port: 0))
        defer { listener.close() }
        let peer = socket(AF_INET, CInt(SOCK_STREAM.rawValue) | CInt(SOCK_CLOEXEC.rawValue), 0)
        defer { close(peer) }
        // A deadline, so that a test fails instead of hanging when bytes are missing.
        var patience = timeval(tv_sec: 20, tv_usec: 0)
        setsockopt(peer, SOL_SOCKET, SO_RCVTIMEO, &patience, socklen_t(MemoryLayout<timeval>.size))
        if var buffer { setsockopt(peer, SOL_SOCKET, SO_RCVBUF, &buffer, socklen_t(MemoryLayout<CInt>.size)) }
        guard listener.localAddress.withSockAddr({ connect(peer, $0, socklen_t($1)) }) == 0,
            let accepted = try StreamSocket.accept(from: listener.descriptor)
        else { throw IOError(errnoCode: errno, reason: "connect") }
        if var buffer {
            setsockopt(accepted.socket, SOL_SOCKET, SO_SNDBUF, &buffer, socklen_t(MemoryLayout<CInt>.size))
        }
        let loop = try EpollEventLoop.start()
        let recorder = ConnectionRecorder(autoRead: autoRead)
        try await loop.submit {
            let connection = SocketConnection(accepted.socket, of: accepted.clientAddress, on: loop)
            connection.delegate = recorder
            recorder.connection = connection
            connection.open()
            if autoRead { recorder.call { $0.read() } }
        }.get()
        try await body(RecordedConnection(loop: loop, recorder: recorder, peer: peer))
        try await loop.submit { recorder.call { $0.reset() } }.get()
        try await loop.shutdownGracefully()
    }

    /// Calls functions of the connection on its event loop.
    func call(_ body: @escaping @Sendable (SocketConnection) -> Void) async throws {
        let recorder = self.recorder
        try await self.loop.submit { recorder.call(body) }.get()
    }

    func peerSend(_ text: String) {
        _ = text.withCString { send(self.peer, $0, strlen($0), CInt(MSG_NOSIGNAL)) }
    }

    /// Reads exactly this many bytes, or fewer if the connection ends before.
    func peerReceive(_ count: Int) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: count)
        var received = 0
        while received < count {
            let more = bytes.withUnsafeMutableBytes {
                recv(self.peer, $0.baseAddress?.advanced(by: received), count - received, 0)
            }
            if more <= 0 { return Array(bytes[..<received]) }
            received += more
        }
        return bytes
    }

    /// The events up to and including one of this kind.
    func events(until last: ConnectionRecorder.Event) async -> [ConnectionRecorder.Event] {
        var events: [ConnectionRecorder.Event] = []
        for await event in self.recorder.events {
            events.append(event)
            if event == last { break }
        }
        return events
    }
}
