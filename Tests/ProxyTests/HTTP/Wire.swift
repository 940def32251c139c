import Base
import HTTPWire
import NIOCore

@testable import EventLoops

/// A connection of a node without a socket: a test takes the part of the other end.
///
/// Like a socket, it delivers bytes only after they were asked for, and never during a call of the node.
final class Wire: Connection {
    /// The text that the node has sent and the test has not taken.
    var text = ""
    /// The same as bytes, for data that is no text.
    private(set) var bytes: [UInt8] = []
    /// Whether the node has ended its sending direction.
    private(set) var isOutputEnded = false
    /// Whether the connection is closed.
    private(set) var isClosed = false
    /// Whether the node has the end of the handshake wait for its first bytes.
    private(set) var isHandshakeHeld: Bool = false
    /// Whether the connection is established.
    private var isOpen = false
    private var failure: (any Error)?
    private var isToldOfEnd = false

    private var waiting: [ByteBuffer] = []
    private var isAsked = false
    private var hasFinished = false
    private var isFinishTold = false

    /// Bytes that the node has written while this end does not read.
    private var unsent: [ByteBuffer] = []
    private var isPaused = false
    private var closesWhenSent = false
    private var isRoomUntold = false
    private var isOutputEndUntold = false

    /// Establishes the connection, unless the node has given it up.
    func open() {
        guard !self.isClosed else { return }
        self.isOpen = true
        self.user?.connected()
        self.takeOutput()
    }

    // MARK: What the other end does

    /// Sends text.
    func send(_ text: String) { self.waiting.append(ByteBuffer(string: text)) }

    /// Sends bytes.
    func send(_ bytes: [UInt8]) { self.waiting.append(ByteBuffer(bytes: bytes)) }

    /// Ends the sending direction of the other end, which goes on reading.
    func finish() { self.hasFinished = true }

    /// Breaks the connection, or lets it fail before it is established.
    func fail(_ error: any Error) {
        self.failure = error
        self.close()
    }

    /// The other end stops reading until `resume()`.
    func pause() { self.isPaused = !self.isClosed }

    /// The other end reads again.
    func resume() {
        guard self.isPaused, !self.isClosed else { return }
        self.isPaused = false
        self.takeOutput()
        self.isRoomUntold = !self.isWritable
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
            guard !self.isToldOfEnd else { return false }
            self.isToldOfEnd = true
            let user = self.user
            self.user = nil
            user?.connectionEnded(self.failure)
            return true
        }
        if self.isRoomUntold {
            self.isRoomUntold = false
            self.user?.becameWritable()
        } else if self.isOutputEndUntold {
            self.isOutputEndUntold = false
            self.user?.outputEnded()
        } else if self.isAsked, !self.waiting.isEmpty {
            self.isAsked = false
            self.user?.received(self.waiting.removeFirst())
            if !self.isClosed { self.user?.readEnded() }
        } else if self.isAsked, self.hasFinished, !self.isFinishTold {
            self.isFinishTold = true
            self.user?.inputEnded()
            if self.isOutputEnded { self.close() }
            if !self.isClosed { self.user?.readEnded() }
        } else {
            return false
        }
        return true
    }

    // MARK: What the node does

    override func enqueue(_ bytes: ByteBuffer) {
        if !self.isClosed, !self.isOutputEnded, !self.closesWhenSent { self.unsent.append(bytes) }
    }

    override func flush() { self.takeOutput() }

    override var needsFlush: Bool { !self.unsent.isEmpty }
    override var queuedBytes: Int { self.unsent.reduce(0) { $0 + $1.readableBytes } }
    override var untakenBytes: Int { self.queuedBytes }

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

    override func holdHandshake(_ isHeld: Bool) { self.isHandshakeHeld = isHeld }

    override func read() { self.isAsked = true }

    override var mayHaveMore: Bool { false }

    override func endOutput() {
        self.flush()
        self.isOutputEnded = true
        self.isOutputEndUntold = true
        if self.isFinishTold { self.close() }
    }

    override func closeWhenSent() {
        self.closesWhenSent = true
        self.takeOutput()
    }

    override func close(isOrderly: Bool) {
        self.isClosed = true
    }

    override func reset() { self.close() }

    override var remotePlace: ProxyHeader.Place? { ProxyHeader.Place(IPAddress(v4: 0xC000_0201), port: 40_000) }
    override var localPlace: ProxyHeader.Place? { ProxyHeader.Place(IPAddress(v4: 0xC000_0202), port: 80) }
}
