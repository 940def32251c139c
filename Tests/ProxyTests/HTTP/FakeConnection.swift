import Base
import HTTPWire
import NIOCore

@testable import EventLoops

/// An in-memory connection whose peer is driven by the test.
///
/// Like a socket, it delivers bytes only after a read request, and never reentrantly.
final class FakeConnection: Connection {
    /// The text that the node has sent and the test has not taken.
    var text = ""
    /// The same data as raw bytes.
    private(set) var bytes: [UInt8] = []
    /// The simulated number of unacknowledged bytes in the socket's send buffer.
    var bytesInKernel = 0
    /// The peer's bytes that went to another connection without the node seeing them.
    private(set) var splicedBytes = 0
    /// Whether the node has half-closed the connection.
    private(set) var isOutputEnded = false
    private(set) var isClosed = false
    /// Whether the connection is established.
    private var isOpen = false
    private var failure: (any Error)?
    private var wasNotifiedOfEnd = false

    private var waiting: [ByteBuffer] = []
    private var isReadRequested = false
    private var hasFinished = false
    private var isFinishReported = false

    /// Bytes that the node has written while this end does not read.
    private var unsent: [ByteBuffer] = []
    private var isPaused = false
    private var closesWhenSent = false
    private var isWritableEventPending = false
    private var isOutputEndUntold = false

    /// Establishes the connection, unless the node has abandoned it.
    func open() {
        guard !self.isClosed else { return }
        self.isOpen = true
        self.delegate?.connected()
        self.takeOutput()
    }

    // MARK: Peer actions

    func send(_ text: String) { self.waiting.append(ByteBuffer(string: text)) }

    func send(_ bytes: [UInt8]) { self.waiting.append(ByteBuffer(bytes: bytes)) }

    /// Half-closes the peer's side.
    func finish() { self.hasFinished = true }

    /// Breaks the connection, or lets it fail before it is established.
    func fail(_ error: any Error) {
        self.failure = error
        self.close()
    }

    /// Stops the peer from reading until `resume()`.
    func pause() { self.isPaused = !self.isClosed }

    /// Lets the peer read again.
    func resume() {
        guard self.isPaused, !self.isClosed else { return }
        self.isPaused = false
        self.takeOutput()
        self.isWritableEventPending = !self.isWritable
        self.isWritable = true
    }

    /// Takes the text that was received so far.
    func takeText() -> String {
        defer { self.text = "" }
        return self.text
    }

    /// Takes the bytes that were received so far, and their text.
    func takeBytes() -> [UInt8] {
        defer { (self.text, self.bytes) = ("", []) }
        return self.bytes
    }

    /// Delivers the next event to the node, if the node asked for it; returns false when there was none.
    func deliver() -> Bool {
        if self.isClosed {
            guard !self.wasNotifiedOfEnd else { return false }
            self.wasNotifiedOfEnd = true
            let user = self.delegate
            self.delegate = nil
            user?.connectionEnded(self.failure)
            return true
        }
        if self.isWritableEventPending {
            self.isWritableEventPending = false
            self.delegate?.becameWritable()
        } else if self.isOutputEndUntold {
            self.isOutputEndUntold = false
            self.delegate?.outputEnded()
        } else if self.isReadRequested, !self.waiting.isEmpty {
            self.isReadRequested = false
            self.spliceOrDeliver(self.waiting.removeFirst())
            if !self.isClosed { self.delegate?.readCompleted() }
        } else if self.isReadRequested, self.hasFinished, !self.isFinishReported {
            self.isFinishReported = true
            self.delegate?.inputEnded()
            if self.isOutputEnded { self.close() }
            if !self.isClosed { self.delegate?.readCompleted() }
        } else {
            return false
        }
        return true
    }

    private func spliceOrDeliver(_ bytes: ByteBuffer) {
        guard bytes.readableBytes >= SocketConnection.minBulkReadBytes, let target = self.delegate?.forwardTarget,
            bytes.readableBytes <= target.opaqueBytes, target.connection is FakeConnection
        else { return self.delegate?.received(bytes) ?? () }
        self.splicedBytes += bytes.readableBytes
        target.connection.send(bytes)
        self.delegate?.spliced(byteCount: bytes.readableBytes)
    }

    // MARK: Node actions

    override func enqueue(_ bytes: ByteBuffer) {
        if !self.isClosed, !self.isOutputEnded, !self.closesWhenSent { self.unsent.append(bytes) }
    }

    override func flush() { self.takeOutput() }

    override var needsFlush: Bool { !self.unsent.isEmpty }
    override var queuedBytes: Int { self.unsent.reduce(0) { $0 + $1.readableBytes } }
    override var unacknowledgedBytes: Int { self.queuedBytes + self.bytesInKernel }

    private func takeOutput() {
        guard self.isOpen, !self.isClosed else { return }
        guard !self.isPaused else {
            if !self.unsent.isEmpty { self.isWritable = false }
            return
        }
        for bytes in self.unsent {
            self.text += String(buffer: bytes)
            self.bytes += bytes.readableBytesView
        }
        self.unsent = []
        if self.closesWhenSent { self.close() }
    }

    override func read() { self.isReadRequested = true }

    override var mayHaveMoreInput: Bool { false }
    override var hasPeerClosed: Bool { self.hasFinished }
    override var isUnfitForReuse: Bool { self.hasFinished || !self.waiting.isEmpty }

    override func endOutput() {
        self.flush()
        self.isOutputEnded = true
        self.isOutputEndUntold = true
        if self.isFinishReported { self.close() }
    }

    override func closeWhenSent() {
        self.closesWhenSent = true
        self.takeOutput()
    }

    override func close(isOrderly: Bool) {
        self.isClosed = true
    }

    override func reset() { self.close() }

    override var remoteEndpoint: ProxyProtocolHeader.AddressAndPort? {
        ProxyProtocolHeader.AddressAndPort(IPAddress(v4: 0xC000_0201), port: 40_000)
    }
    override var localEndpoint: ProxyProtocolHeader.AddressAndPort? {
        ProxyProtocolHeader.AddressAndPort(IPAddress(v4: 0xC000_0202), port: 80)
    }
}
