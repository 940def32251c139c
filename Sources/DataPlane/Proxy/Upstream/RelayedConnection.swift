import EventLoops
import NIOCore
import Synchronization

/// A TLS connection or HTTP/2 stream that stays on another event loop, and is used through its ``ConnectionRelay``.
///
/// Two hops between threads cost far less than a new handshake. Confined to the borrowing loop.
final class RelayedConnection: Connection, @unchecked Sendable {
    private enum Phase {
        /// No request has been flushed since the last response.
        case idle
        /// The relay has not confirmed that it wrote the request.
        case starting
        case started
    }

    let eventLoop: any EventLoop
    private let relay: ConnectionRelay
    private var unflushed: [ByteBuffer] = []
    /// The bytes that the relay's connection has not accepted yet.
    private var pendingBytes: Int = 0
    private var isDetached: Bool = false
    private var phase: Phase = .idle

    /// Whether the connection can still end with ``ConnectionRetiredError``.
    var mayRefuseRequest: Bool { self.phase != .started }

    init(_ relay: ConnectionRelay, on eventLoop: any EventLoop) {
        (self.relay, self.eventLoop) = (relay, eventLoop)
        super.init()
        relay.eventLoop.execute { relay.attach(self) }
    }

    /// Gives up an idle connection without closing it, so that another loop can use it.
    func detach() -> ConnectionRelay {
        self.isDetached = true
        return self.relay
    }

    /// Marks the end of a response, after which any input is unsolicited.
    func becameIdle() { self.phase = .idle }

    func deliver(_ events: [ConnectionRelay.Event]) {
        for event in events {
            switch event {
            case .started: self.phase = .started
            case .accepted(let count):
                self.pendingBytes -= count
                guard !self.isDetached, !self.isWritable, self.pendingBytes <= self.highWatermark / 2 else { break }
                self.isWritable = true
                self.delegate?.becameWritable()
            case .neverIndexed(let names): (self.delegate as? UpstreamConnection)?.setNeverIndexedHeaders(names)
            case .readCompleted: if !self.isDetached { self.delegate?.readCompleted() }
            // Input that arrived while the connection was changing hands makes it unusable.
            case _ where self.isDetached: return self.relay.perform { $0.close() }
            // This input stays unread, so the relay writes no request after it.
            case _ where self.mayRefuseRequest:
                self.isDetached = true
                self.relay.perform { $0.close() }
                self.delegate.take()?.connectionEnded(ConnectionRetiredError())
            case .bytes(let bytes):
                self.relay.unreadInputCount.subtract(1, ordering: .relaxed)
                self.delegate?.received(bytes)
            case .inputEnded: self.delegate?.inputEnded()
            case .ended(let error):
                self.isDetached = true
                self.delegate.take()?.connectionEnded(error)
            }
        }
    }

    override func enqueue(_ bytes: ByteBuffer) {
        self.unflushed.append(bytes)
        self.pendingBytes += bytes.readableBytes
    }

    override func flush() {
        guard self.needsFlush else { return }
        if self.pendingBytes > self.highWatermark { self.isWritable = false }
        let isFirst: Bool = self.phase == .idle
        if isFirst { self.phase = .starting }
        self.relay.eventLoop.execute { [buffers = exchange(&self.unflushed, with: [])] in
            if isFirst { self.relay.start(buffers) } else { self.relay.write(buffers) }
        }
    }

    override var needsFlush: Bool { !self.unflushed.isEmpty }
    override var queuedBytes: Int { self.pendingBytes }
    override var unacknowledgedBytes: Int { self.pendingBytes }
    override var mayHaveMoreInput: Bool { self.relay.unreadInputCount.load(ordering: .relaxed) > 0 }
    override var hasPeerClosed: Bool { self.relay.hasPeerClosed.load(ordering: .relaxed) }

    override func read() { self.relay.perform { $0.read() } }

    override func endOutput() {
        self.flush()
        self.relay.perform { $0.endOutput() }
    }

    override func close(isOrderly: Bool) {
        guard !self.isDetached else { return }
        self.isDetached = true
        self.relay.perform { $0.close(isOrderly: isOrderly) }
        self.eventLoop.execute { self.delegate.take()?.connectionEnded(nil) }
    }
}
