import EventLoops
import Multiplexing
import NIOCore

/// Performs the I/O of a ``RelayedConnection`` on the event loop that owns the real connection, and is confined to it.
final class ConnectionRelay: ConnectionDelegate, @unchecked Sendable {
    enum Event: Sendable {
        case bytes(ByteBuffer)
        case neverIndexed([[UInt8]])
        case accepted(Int)
        case readCompleted, inputEnded
        case ended((any Error)?)
    }

    let eventLoop: any EventLoop
    private var connection: Connection?
    private var borrower: RelayedConnection?
    private var events: [Event] = []
    private var unacceptedBytes: Int = 0

    init(_ connection: Connection, on eventLoop: any EventLoop) {
        (self.connection, self.eventLoop) = (connection, eventLoop)
        connection.delegate = self
    }

    /// Calls the connection unless it has ended; callable from any thread.
    func perform(_ action: @escaping @Sendable (Connection) -> Void) {
        self.eventLoop.execute { self.connection.map(action) }
    }

    func attach(_ borrower: RelayedConnection) {
        (self.borrower, self.unacceptedBytes) = (borrower, 0)
        // What a backend sent before the new borrower's request must not become its response.
        let hasInput: Bool = self.events.contains { if case .bytes = $0 { true } else { false } }
        if hasInput {
            self.events = []
            self.connection.take()?.close()
        }
        if self.connection == nil { self.events.append(.ended(nil)) }
        self.sendEvents()
    }

    func write(_ buffers: [ByteBuffer]) {
        guard let connection = self.connection else { return }
        for bytes in buffers {
            connection.enqueue(bytes)
            self.unacceptedBytes += bytes.readableBytes
        }
        connection.flush()
        // Small writes are confirmed together, which saves waking the borrower.
        if connection.isWritable, self.unacceptedBytes >= 16_384 { self.becameWritable() }
    }

    /// Queues an event, so that everything from one read reaches the borrower together.
    func add(_ event: Event) {
        self.events.append(event)
        if self.events.count == 1 { self.eventLoop.execute { self.sendEvents() } }
    }

    private func sendEvents() {
        guard let borrower = self.borrower, !self.events.isEmpty else { return }
        borrower.eventLoop.execute { [events = exchange(&self.events, with: [])] in borrower.deliver(events) }
        if self.connection == nil { self.borrower = nil }
    }

    func received(_ bytes: ByteBuffer) { self.add(.bytes(bytes)) }
    func readCompleted() { self.add(.readCompleted) }
    func inputEnded() { self.add(.inputEnded) }
    func becameWritable() { self.add(.accepted(exchange(&self.unacceptedBytes, with: 0))) }

    func connectionEnded(_ error: (any Error)?) {
        self.connection = nil
        self.add(.ended(error))
    }
}

/// Opens an HTTP/2 stream for another event loop.
final class RelayedStreamRequester: UpstreamStreamRequester {
    let dedicatedSNIHost: String? = nil
    private let neverIndexed: [[UInt8]]
    private let completion: (Connection?) -> Void

    init(neverIndexed: [[UInt8]], completion: @escaping (Connection?) -> Void) {
        (self.neverIndexed, self.completion) = (neverIndexed, completion)
    }

    func streamOpened(_ connection: Connection, isReused: Bool) {
        (connection as? StreamConnectionAdapter)?.stream.sensitiveHeaderNames = self.neverIndexed
        self.completion(connection)
    }

    func streamFailed(_ error: any Error) { self.completion(nil) }
}
