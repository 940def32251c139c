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
        let size: Int
        var bytes = 0

        func hasRoom(for count: Int) -> Bool {
            count <= self.size && self.bytes.isMultiple(of: self.size)
                && self.bytes + count <= PacketSender.gsoLimit.bytes
                && self.bytes / self.size < PacketSender.gsoLimit.packets
        }
    }

    /// Scratch space for the next packet.
    let buffer = UnsafeMutableRawPointer.allocate(byteCount: QUICPacket.sizeMax, alignment: 16)
    /// Separate from the receive batch, whose slots are in use while replies are written.
    private let batch = DatagramBatch()
    private unowned(unsafe) let loop: SocketLoop
    private var run: GSOBatch?

    init(on loop: SocketLoop) { self.loop = loop }

    deinit { self.buffer.deallocate() }

    /// Queues the packet in ``buffer`` with the given ECN bits.
    func send(_ count: Int, to path: DatagramPath, ecn: UInt8, by replySocket: DatagramReplySocket) {
        if self.run == nil { self.loop.retainForIteration(self) }
        var run: GSOBatch
        if let open = self.run, open.socket == replySocket.socket, open.path == path, open.ecn == ecn,
            open.hasRoom(for: count)
        {
            run = open
        } else {
            self.endRun()
            let (slot, memory) = self.batch.freeSlot(for: replySocket)
            run = GSOBatch(
                slot: slot,
                memory: memory,
                socket: replySocket.socket,
                path: path,
                ecn: ecn,
                size: count
            )
        }
        (run.memory + run.bytes).copyMemory(from: self.buffer, byteCount: count)
        run.bytes += count
        self.run = run
    }

    private func endRun() {
        guard let run = self.run.take() else { return }
        let packets = ReceivedDatagrams(bytes: run.bytes, segmentSize: run.bytes > run.size ? run.size : 0)
        self.batch.enqueueResponse(run.slot, packets, to: run.path, ecn: run.ecn)
    }

    /// Sends all that is queued.
    override func iterationEnded() {
        self.endRun()
        self.batch.flush()
    }
}
