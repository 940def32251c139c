import EventLoops
import Multiplexing

/// Batches the QUIC packets of one event loop iteration into one system call.
///
/// Equal-sized packets for one client are passed to the kernel as a single buffer (UDP GSO). Confined to its event
/// loop.
final class PacketSender: SocketSource {
    /// The kernel's limits for one GSO buffer.
    private static let gsoLimit = (bytes: 65_000, packets: 64)

    /// Packets that share one GSO buffer.
    private struct GSOBatch {
        let slot: Int
        let memory: UnsafeMutableRawPointer
        let socket: CInt
        let path: DatagramPath
        let ecn: UInt8
        /// Bytes of each packet; the last one may be shorter.
        let segmentSize: Int
        var bytes = 0

        func hasRoom(for count: Int) -> Bool {
            count <= self.segmentSize && self.bytes.isMultiple(of: self.segmentSize)
                && self.bytes + count <= PacketSender.gsoLimit.bytes
                && self.bytes / self.segmentSize < PacketSender.gsoLimit.packets
        }
    }

    /// Scratch space for the next packet.
    let buffer = UnsafeMutableRawPointer.allocate(byteCount: QUICPacket.maxSize, alignment: 16)
    /// The send buffers.
    ///
    /// They are separate from the receive buffers, which are in use while replies are written.
    private let batch = DatagramBatch()
    private unowned(unsafe) let loop: SocketLoop
    private var gsoBatch: GSOBatch?

    init(on loop: SocketLoop) { self.loop = loop }

    deinit { self.buffer.deallocate() }

    /// Queues the packet in ``buffer`` with the given ECN bits.
    func send(_ count: Int, to path: DatagramPath, ecn: UInt8, by replySocket: DatagramReplySocket) {
        if self.gsoBatch == nil { self.loop.retainUntilIterationEnds(self) }
        var gsoBatch: GSOBatch
        if let open = self.gsoBatch, open.socket == replySocket.socket, open.path == path, open.ecn == ecn,
            open.hasRoom(for: count)
        {
            gsoBatch = open
        } else {
            self.finishGSOBatch()
            let (slot, memory) = self.batch.nextFreeSlot(for: replySocket)
            gsoBatch = GSOBatch(
                slot: slot,
                memory: memory,
                socket: replySocket.socket,
                path: path,
                ecn: ecn,
                segmentSize: count
            )
        }
        (gsoBatch.memory + gsoBatch.bytes).copyMemory(from: self.buffer, byteCount: count)
        gsoBatch.bytes += count
        self.gsoBatch = gsoBatch
    }

    private func finishGSOBatch() {
        guard let gsoBatch = self.gsoBatch.take() else { return }
        let packets = ReceivedDatagrams(
            byteCount: gsoBatch.bytes,
            segmentSize: gsoBatch.bytes > gsoBatch.segmentSize ? gsoBatch.segmentSize : 0
        )
        self.batch.enqueueResponse(gsoBatch.slot, packets, to: gsoBatch.path, ecn: gsoBatch.ecn)
    }

    /// Sends all queued packets at the end of the event loop iteration.
    override func iterationEnded() {
        self.finishGSOBatch()
        self.batch.flush()
    }
}
