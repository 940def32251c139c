import EventLoops
import Multiplexing
import NIOCore
import Synchronization

/// Performs the I/O of a ``RelayedConnection`` on the event loop that owns the real connection, and is confined to it.
final class ConnectionRelay: ConnectionDelegate, @unchecked Sendable {
    enum Event: Sendable {
        /// The connection was fit for the request, so the following events belong to it.
        case started
        case bytes(ByteBuffer)
        case neverIndexed([[UInt8]])
        case accepted(Int)
        case readCompleted, inputEnded
        case ended((any Error)?)
    }

    let eventLoop: any EventLoop
    /// The number of inputs, data or a close, that no borrower has taken as part of a response; used from any thread.
    let unreadInputCount: Atomic<Int> = Atomic(0)
    /// Whether the backend has closed the connection; used from any thread.
    let hasPeerClosed: Atomic<Bool> = Atomic(false)
    private var connection: Connection?
    private var borrower: RelayedConnection?
    private var events: [Event] = []
    private var unacceptedBytes: Int = 0
    /// Whether ``Event/started`` must precede the next event; sending it alone would needlessly wake the borrower.
    private var isStartUnreported: Bool = false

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
        if self.connection == nil { self.events.append(.ended(nil)) }
        self.sendEvents()
    }

    /// Writes the first bytes of a request, or ends the connection if the backend has sent or closed before it.
    ///
    /// Only this thread can tell, since the borrower's view of the connection is always slightly out of date.
    func start(_ buffers: [ByteBuffer]) {
        guard let connection = self.connection else { return }
        guard self.unreadInputCount.load(ordering: .relaxed) == 0, !connection.isUnfitForReuse else {
            connection.delegate = nil
            connection.close()
            return self.connectionEnded(nil)
        }
        self.isStartUnreported = true
        self.write(buffers)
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
        let isFirst: Bool = self.events.isEmpty
        if exchange(&self.isStartUnreported, with: false) { self.events.append(.started) }
        self.events.append(event)
        if isFirst { self.eventLoop.execute { self.sendEvents() } }
    }

    private func sendEvents() {
        guard let borrower = self.borrower, !self.events.isEmpty else { return }
        borrower.eventLoop.execute { [events = exchange(&self.events, with: [])] in borrower.deliver(events) }
        if self.connection == nil { self.borrower = nil }
    }

    func received(_ bytes: ByteBuffer) {
        self.unreadInputCount.add(1, ordering: .relaxed)
        self.add(.bytes(bytes))
    }

    func inputEnded() {
        self.unreadInputCount.add(1, ordering: .relaxed)
        self.hasPeerClosed.store(true, ordering: .relaxed)
        self.add(.inputEnded)
    }

    func readCompleted() { self.add(.readCompleted) }
    func becameWritable() { self.add(.accepted(exchange(&self.unacceptedBytes, with: 0))) }

    func connectionEnded(_ error: (any Error)?) {
        self.connection = nil
        self.hasPeerClosed.store(true, ordering: .relaxed)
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
