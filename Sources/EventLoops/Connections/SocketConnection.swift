import CLinux
package import Files
import Glibc
package import HTTPWire
package import NIOCore

/// A TCP or Unix socket connection that uses system calls directly.
///
/// Events are edge-triggered, so readiness is remembered until it is handled; see `+Input` and `+Output`.
///
/// Confined to its event loop.
package final class SocketConnection: Connection, @unchecked Sendable {
    let loop: SocketLoop
    /// The descriptor; -1 before there is one and after it was closed.
    package private(set) var socket: CInt
    /// Called after the socket was closed.
    private var whenClosed: (() -> Void)?
    /// The client's address; nil for a Unix socket and for a connection to a backend.
    private let client: ProxyProtocolHeader.AddressAndPort?
    /// The destination port.
    ///
    /// 0 for accepted connections and Unix sockets.
    private let target: UInt16
    var failure: (any Error)?
    private(set) var isConnecting = false
    /// Whether the kernel has reported an error, which a read returns only after the bytes that have arrived.
    private var hasError = false
    var untold = PendingEvents()
    var input = InputState()
    var output = OutputState()

    /// Events that occurred during a call by the delegate and are delivered later.
    struct PendingEvents: OptionSet {
        let rawValue: UInt8
        static let outputEnd = PendingEvents(rawValue: 1)
        static let outputBreak = PendingEvents(rawValue: 2)
        static let room = PendingEvents(rawValue: 4)
    }

    /// Creates an accepted connection of a client, which owns the socket from then on.
    ///
    /// `client`: The client's address; nil for a Unix socket. `whenClosed`: Called after the socket was closed.
    package init(_ socket: CInt, of client: ProxyProtocolHeader.AddressAndPort?, on loop: SocketLoop, whenClosed: (() -> Void)? = nil) {
        self.socket = socket
        self.client = client
        self.target = 0
        self.loop = loop
        self.whenClosed = whenClosed
        super.init()
        self.input.mayReadLess = client == nil
    }

    /// Starts connecting to an address.
    ///
    /// The delegate is notified of the result.
    package init(to address: SocketAddress, on loop: SocketLoop) {
        self.socket = -1
        self.client = nil
        self.target = UInt16(clamping: address.port ?? 0)
        self.loop = loop
        super.init()
        do throws(IOError) {
            self.socket = try StreamSocket.connect(to: address)
        } catch {
            self.failure = error
            self.loop.keepForThisTurn(self)
            return
        }
        if case .unixDomainSocket = address { self.input.mayReadLess = true }
        self.isConnecting = true
        self.input.delaysAcknowledgement = true
        self.output.owesAcknowledgement = true
        self.output.isRoomWatched = true
        self.watch()
    }

    /// Begins to watch a client's connection for events.
    package func open() { self.watch() }

    /// Hands a new client connection to a SwiftNIO pipeline.
    ///
    /// `configure` adds the handlers. The connection is closed if it throws.
    package func serve(byHandlers configure: (any Channel) throws -> Void) { SocketChannel.serve(self, configure) }

    private func watch() {
        if !self.loop.watchChanges(of: self.socket, for: self, withRoom: self.output.isRoomWatched) {
            self.fail(errno, "epoll_ctl")
        }
    }

    /// Completes a pending connect and returns whether it succeeded.
    ///
    /// A failed connection is closed.
    private func isConnected(_ events: SocketEvents) -> Bool {
        guard !events.contains(.failed) else {
            self.fail(StreamSocket.takeError(self.socket) ?? ECONNRESET, "connect")
            return false
        }
        guard events.contains(.writable) else { return false }
        guard !StreamSocket.isItsOwnEnd(self.socket, at: self.target) else {
            self.fail(ECONNREFUSED, "connect")
            return false
        }
        self.isConnecting = false
        self.user?.connected()
        return self.socket >= 0
    }

    /// Sends the TCP handshake's final ACK if no data has carried it.
    ///
    /// The kernel would hold it for 200 ms, which delays a backend that speaks first. `mayWait` defers this to the end
    /// of the loop iteration, since the client's first bytes may still arrive.
    private func endHandshake(mayWait: Bool) {
        guard self.output.owesAcknowledgement, !self.output.holdsHandshake, self.socket >= 0 else { return }
        guard !mayWait else { return self.loop.continueSoon(self) }
        self.output.owesAcknowledgement = false
        StreamSocket.delayAcknowledgements(of: self.socket, false)
    }

    package override func holdHandshake(_ isHeld: Bool) {
        self.output.holdsHandshake = isHeld
        self.endHandshake(mayWait: false)
    }

    // MARK: Events

    package override func becameReady(_ events: SocketEvents, now: UInt64) {
        guard self.socket >= 0 else { return }
        self.input.note(events)
        if events.contains(.failed) { self.hasError = true }
        let wasConnecting = self.isConnecting
        if wasConnecting, !self.isConnected(events) { return }
        if events.contains(.writable) { self.roomCame() }
        self.endHandshake(mayWait: wasConnecting)
        self.readOn()
        if self.hasError, !self.input.isAwaited || self.input.isOver { self.findError() }
        if !self.untold.isEmpty { self.tell() }
    }

    /// Fetches the socket's error when no read is pending that would return it.
    private func findError() {
        self.hasError = false
        guard self.socket >= 0, let code = StreamSocket.takeError(self.socket) else { return }
        self.outputBroke(code, "recv")
    }

    private func tell() {
        let untold = self.untold
        self.untold = []
        if untold.contains(.outputEnd), self.socket >= 0 { self.user?.outputEnded() }
        if untold.contains(.room), self.socket >= 0 { self.user?.becameWritable() }
        // A pending read reports the failure instead.
        if untold.contains(.outputBreak), self.socket >= 0, !self.input.isAwaited { self.user?.outputBroke() }
    }

    package override func loopEnded() { self.close() }

    /// Notifies the delegate after its current call has returned.
    func tellLater(_ what: PendingEvents) {
        guard self.socket >= 0 else { return }
        self.untold.insert(what)
        self.loop.continueSoon(self)
    }

    package override func turnEnded() {
        self.whenClosed.take()?()
        let user = self.user
        self.user = nil
        user?.connectionEnded(self.failure)
    }

    // MARK: Reading and writing

    package override func read() {
        assert(self.loop.isOnThread)
        guard !self.input.isAwaited, !self.input.isOver, self.socket >= 0 else { return }
        self.input.isAwaited = true
        if self.input.isReadable, !self.input.isDelivering { self.loop.continueSoon(self) }
    }

    package override var mayHaveMore: Bool { self.input.isReadable }

    package override func send(_ bytes: ByteBuffer) { self.sendNow(bytes) }

    package override func send(_ file: OpenFile, _ part: Range<Int>) -> SendFileResult { self.sendNow(file, part) }

    package override func enqueue(_ bytes: ByteBuffer) {
        assert(self.loop.isOnThread)
        self.sendHeld()
        guard self.takesOutput else { return }
        self.output.queue.append(bytes, isSlow: self.output.isFull)
        if self.output.isFull { self.lookAtQueue() }
    }

    package override func flush() {
        assert(self.loop.isOnThread)
        if self.needsFlush, !self.holdQueued() { self.sendQueued() }
    }

    package override var needsFlush: Bool { !self.output.queue.isEmpty && !self.output.isFull && !self.isConnecting }

    package override var queuedBytes: Int {
        self.sendHeld()
        return self.output.queue.byteCount
    }

    package override var untakenBytes: Int {
        self.queuedBytes + (self.socket >= 0 ? StreamSocket.unacknowledgedBytes(self.socket) : 0)
    }

    package override var isUnreachable: Bool { self.socket >= 0 && StreamSocket.isUnanswered(self.socket) }

    // MARK: Closing

    package override func endOutput() {
        assert(self.loop.isOnThread)
        self.sendHeld()
        guard self.takesOutput else {
            if self.output.isOver, !self.isOutputBroken { self.tellLater(.outputEnd) }
            return
        }
        self.output.ending = .output
        self.flush()
        self.endIfSent()
    }

    package override func closeWhenSent() {
        self.sendHeld()
        guard !self.output.isOver else {
            self.close()
            return
        }
        self.output.ending = .all
        self.flush()
        self.endIfSent()
    }

    /// Closes the connection because of an error.
    func fail(_ code: CInt, _ call: String) {
        self.failure = self.failure ?? IOError(errnoCode: code, reason: call)
        self.close()
    }

    package override func close(isOrderly: Bool) {
        assert(self.loop.isOnThread)
        self.sendHeld()
        guard self.socket >= 0 else { return }
        self.loop.close(self.socket)
        self.socket = -1
        self.output.queue.removeAll()
        // The delegate is notified at the end of this loop iteration, after the caller has returned.
        self.loop.keepForThisTurn(self)
    }

    package override func reset() {
        self.sendHeld()
        if self.socket >= 0 { StreamSocket.resetOnClose(self.socket) }
        self.close()
    }

    // MARK: Addresses

    package override var remotePlace: ProxyProtocolHeader.AddressAndPort? {
        self.client ?? ProxyProtocolHeader.AddressAndPort(ListeningSocket.peerAddress(of: self.socket))
    }

    package override var localPlace: ProxyProtocolHeader.AddressAndPort? {
        ProxyProtocolHeader.AddressAndPort(ListeningSocket.boundAddress(of: self.socket))
    }
}
