import EventLoops
import Multiplexing
import NIOCore

/// An HTTP/2 connection: joins an ``HTTP2Session`` to a socket, and sends its frames once in each iteration of the event loop.
///
/// Base class of ``DownstreamHTTP2`` and ``UpstreamHTTP2``.
class HTTP2Connection: MultiplexedConnection, ConnectionDelegate {
    final let session: HTTP2Session
    /// The socket or TLS transport; nil before it starts and after it closes.
    final private(set) var bytes: Connection?
    /// Whether frames may be sent.
    ///
    /// Until then they are queued.
    final var isReady = false
    private final let pieceSize: Int
    /// Whether ``sessionEnded()`` was called.
    private final var isEndTold = false

    /// Creates a connection with a write size that suits its transport.
    ///
    /// A TLS write holds two records, since the TLS library retains a buffer as large as its largest flush. A cleartext
    /// write holds a 64 KiB response with its frame headers.
    init(_ configuration: HTTP2Configuration, worker: Worker, isSecure: Bool) {
        self.session = HTTP2Session(configuration, isSecure: isSecure, workspace: worker.frames.workspace)
        self.pieceSize = isSecure ? TLSWriteQueue.sizeMax : 4 * (16_384 + 9) + 1_024
        super.init(worker: worker)
    }

    final func use(_ bytes: Connection) {
        self.bytes = bytes
        bytes.user = self
    }

    /// Detaches the transport so that another object can use it.
    final func takeBytes() -> Connection? {
        let bytes = self.bytes.take()
        bytes?.user = nil
        return bytes
    }

    /// Called when either side ends the session.
    func sessionEnded() {}

    /// Processes bytes from the peer.
    final func use(_ data: ByteBuffer) {
        let now = self.worker.now
        data.withUnsafeReadableBytes { self.session.receive($0, now: now) }
        self.framesArrived()
        self.session.tellUsers()
        if self.session.hasOutput || self.session.isOver { self.flushLater() }
    }

    final override var hasOutput: Bool { self.session.hasOutput }

    final override func flushSession() {
        // Frames written now are included in this flush.
        self.isFlushDue = true
        self.turnBegins()
        self.isFlushDue = false
        while self.isReady, let bytes = self.bytes, bytes.isWritable {
            var piece = self.worker.frames.takePiece(self.pieceSize)
            piece.writeWithUnsafeMutableBytes(minimumWritableBytes: self.pieceSize) {
                self.session.produce(into: UnsafeMutableRawBufferPointer(rebasing: $0.prefix(self.pieceSize)))
            }
            if piece.readableBytes > 0 { bytes.send(piece) }
            self.worker.frames.giveBack(piece)
            guard self.session.hasMore else { break }
        }
        self.session.tellUsers()
        guard self.session.isOver, !self.isEndTold, self.bytes != nil else { return }
        self.isEndTold = true
        self.sessionEnded()
    }

    /// Called after frames arrive and before streams are notified, for connection-level handling.
    func framesArrived() {}

    /// Called at the end of an event loop's iteration, before the session is asked for its output.
    func turnBegins() {}

    final override var untakenBytes: Int { self.bytes?.isWritable == false ? self.bytes?.untakenBytes ?? 0 : 0 }

    // MARK: Events of the connection

    func connected() {}
    func secured(_ agreed: String?) {}
    func told(_ event: Any) {}
    func received(_ bytes: ByteBuffer) { self.use(bytes) }
    func inputEnded() {}
    func outputEnded() {}

    /// Always keeps reading, to receive WINDOW_UPDATE frames.
    ///
    /// Stream flow control provides the back-pressure.
    final func readEnded() { self.bytes?.read() }

    func becameWritable() { self.flushLater() }

    /// Ends all streams when the transport closes.
    func connectionEnded(_ error: (any Error)?) {
        self.session.connectionEnded()
        self.bytes = nil
    }
}

/// Scratch memory shared by the HTTP/2 connections of one event loop.
final class HTTP2SharedBuffers {
    let workspace = HeaderBufferPool(randomWord: { .random(in: .min ... .max) })
    /// Nil while it is in use.
    private var piece: ByteBuffer?

    /// Returns an empty buffer of at least `size` bytes, reusing the previous one if it was fully sent.
    func takePiece(_ size: Int) -> ByteBuffer {
        guard var piece = self.piece.take() else { return ByteBufferAllocator().buffer(capacity: size) }
        piece.clear(minimumCapacity: size)
        return piece
    }

    func giveBack(_ piece: consuming ByteBuffer) { self.piece = piece }
}
