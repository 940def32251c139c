import EventLoops
import Multiplexing
import NIOCore

/// An HTTP/2 connection: joins an ``HTTP2Session`` to a socket, and sends its frames once in each iteration of the event loop.
///
/// Base class of ``DownstreamHTTP2`` and ``UpstreamHTTP2``.
class HTTP2Connection: MultiplexedConnection, ConnectionUser {
    final let session: HTTP2Session
    /// The socket, or its TLS; nil before it begins and once it is over.
    final private(set) var bytes: Connection?
    /// Whether frames may go out; before, they wait.
    final var isReady = false
    /// Bytes of one write at most.
    private final let pieceSize: Int
    /// Whether ``sessionEnded()`` was called.
    private final var isEndTold = false

    /// With TLS one write has what two records hold, since the library keeps room for the largest flush it ever had; without, it
    /// has an answer of 64 KiB with the heads of its frames.
    init(_ configuration: HTTP2Configuration, worker: Worker, isSecure: Bool) {
        self.session = HTTP2Session(configuration, isSecure: isSecure, workspace: worker.frames.workspace)
        self.pieceSize = isSecure ? PieceQueue.sizeMax : 4 * (16_384 + 9) + 1_024
        super.init(worker: worker)
    }

    final func use(_ bytes: Connection) {
        self.bytes = bytes
        bytes.user = self
    }

    /// Gives the connection up, so that another object can use it.
    final func takeBytes() -> Connection? {
        let bytes = self.bytes.take()
        bytes?.user = nil
        return bytes
    }

    /// The session has ended, by this side or by the other.
    func sessionEnded() {}

    /// Uses what the other side sent.
    final func use(_ data: ByteBuffer) {
        let now = self.worker.now
        data.withUnsafeReadableBytes { self.session.receive($0, now: now) }
        self.framesArrived()
        self.session.tellUsers()
        if self.session.hasOutput || self.session.isOver { self.flushLater() }
    }

    final override var hasOutput: Bool { self.session.hasOutput }

    final override func flushSession() {
        // What is written now goes out with the rest.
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

    /// Called after frames have come, before the streams are told: for what concerns the whole connection.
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

    /// Always reads on, since WINDOW_UPDATE frames have to be read too; back-pressure works by the windows of streams.
    final func readEnded() { self.bytes?.read() }

    func becameWritable() { self.flushLater() }

    /// The connection is over, and with it all streams.
    func connectionEnded(_ error: (any Error)?) {
        self.session.connectionEnded()
        self.bytes = nil
    }
}

/// What the HTTP/2 connections of one event loop share.
final class FrameMemory {
    let workspace = SectionWorkspace(randomWord: { .random(in: .min ... .max) })
    /// Nil while it is in use.
    private var piece: ByteBuffer?

    /// An empty buffer with room for so many bytes; the same one again when all of it was sent.
    func takePiece(_ size: Int) -> ByteBuffer {
        guard var piece = self.piece.take() else { return ByteBufferAllocator().buffer(capacity: size) }
        piece.clear(minimumCapacity: size)
        return piece
    }

    func giveBack(_ piece: consuming ByteBuffer) { self.piece = piece }
}
