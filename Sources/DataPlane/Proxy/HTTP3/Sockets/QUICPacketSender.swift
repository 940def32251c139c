import EventLoops
import Multiplexing

/// Batches the QUIC packets of one event loop iteration into one system call.
///
/// Equal-sized packets for one client are passed to the kernel as a single buffer (UDP GSO). Confined to its event
/// loop.
final class QUICPacketSender: SocketEventSource {
    /// The kernel's limits for one GSO buffer.
    private static let gsoLimit = (bytes: 65_000, packets: 64)

    /// Packets that share one GSO buffer.
    private struct GSOBatch {
        let slot: Int
        let memory: UnsafeMutableRawPointer
        let socket: CInt
        let path: DatagramAddressPair
        let ecn: UInt8
        /// The GSO segment size: the size in bytes of every packet in the batch, except that the last may be shorter.
        let segmentSize: Int
        var bytes = 0

        func hasCapacity(for count: Int) -> Bool {
            count <= self.segmentSize && self.bytes.isMultiple(of: self.segmentSize)
                && self.bytes + count <= QUICPacketSender.gsoLimit.bytes
                && self.bytes / self.segmentSize < QUICPacketSender.gsoLimit.packets
        }
    }

    /// Scratch space for the next packet.
    let packetBuffer = UnsafeMutableRawPointer.allocate(byteCount: QUICPacket.maxSize, alignment: 16)
    /// The send buffers.
    ///
    /// They are separate from the receive buffers, which are in use while replies are written.
    private let batch = DatagramBatch()
    private unowned(unsafe) let loop: EpollEventLoop
    private var gsoBatch: GSOBatch?

    init(on loop: EpollEventLoop) { self.loop = loop }

    deinit { self.packetBuffer.deallocate() }

    /// Queues the packet in ``packetBuffer`` with the given ECN bits.
    func sendPacket(length: Int, to path: DatagramAddressPair, ecn: UInt8, via replySocket: DatagramReplySocket) {
        if self.gsoBatch == nil { self.loop.retainUntilIterationEnds(self) }
        var gsoBatch: GSOBatch
        if let open = self.gsoBatch, open.socket == replySocket.socket, open.path == path, open.ecn == ecn,
            open.hasCapacity(for: length)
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
                segmentSize: length
            )
        }
        (gsoBatch.memory + gsoBatch.bytes).copyMemory(from: self.packetBuffer, byteCount: length)
        gsoBatch.bytes += length
        self.gsoBatch = gsoBatch
    }

    private func finishGSOBatch() {
        guard let gsoBatch = self.gsoBatch.take() else { return }
        let packets = ReceivedDatagramSizes(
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
