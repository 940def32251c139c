import Base
import CLinux
import EventLoops
import Glibc

/// The socket on which an event loop sends datagrams to a listener's clients.
struct DatagramReplySocket {
    /// The listener's socket on this loop.
    let socket: CInt
    let isIPv6: Bool
    /// Called with the number of datagrams that could not be sent.
    let onDropped: (_ count: Int) -> Void
}

/// The contents of one slot: a datagram, or several coalesced by UDP GRO.
struct ReceivedDatagrams {
    /// The total payload size of the datagrams in bytes.
    let byteCount: Int
    /// The size of every datagram but the last, or 0 for a single datagram.
    let segmentSize: Int

    var count: Int { self.segmentSize == 0 ? 1 : (self.byteCount + self.segmentSize - 1) / self.segmentSize }
}

/// The buffers (slots) that one event loop uses for `recvmmsg` and `sendmmsg`.
///
/// Responses are not copied: each is sent from the slot it was received into, with the address changed to the client's.
/// Consecutive responses for one socket in an event loop iteration are sent with one call.
///
/// Confined to its event loop.
final class DatagramBatch {
    /// The maximum number of messages per system call.
    static let slotCount = 32
    /// Large enough for any datagram (65,507 bytes) or coalesced group.
    private static let slotSize = 65_536
    private static let sendFlags = CInt(MSG_DONTWAIT) | CInt(MSG_NOSIGNAL)

    enum ReceiveResult {
        case datagrams(Range<Int>)
        /// No datagram is available, or the socket failed, with this errno.
        case failure(CInt)
    }

    private let messageHeaders = UnsafeMutablePointer<clinux_datagram>.allocate(capacity: DatagramBatch.slotCount)
    private let iovecs = UnsafeMutablePointer<clinux_bytes>.allocate(capacity: DatagramBatch.slotCount)
    private let addressBuffer = UnsafeMutableRawPointer.allocate(
        byteCount: DatagramBatch.slotCount * RawSocketAddress.size,
        alignment: 32
    )
    private let controlBuffer = UnsafeMutableRawPointer.allocate(
        byteCount: DatagramBatch.slotCount * ControlMessages.bufferSize,
        alignment: 16
    )
    private let payloadBuffer = UnsafeMutableRawPointer.allocate(
        byteCount: DatagramBatch.slotCount * DatagramBatch.slotSize,
        alignment: 4_096
    )
    /// The data to send from each slot.
    private var outgoingDatagrams = [ReceivedDatagrams](
        repeating: ReceivedDatagrams(byteCount: 0, segmentSize: 0),
        count: DatagramBatch.slotCount
    )
    /// The number of leading slots that hold unsent responses.
    ///
    /// The rest are free for receiving.
    private var unsentSlotCount = 0
    private var replySocket: DatagramReplySocket?

    init() {
        self.messageHeaders.initialize(repeating: clinux_datagram(), count: Self.slotCount)
        self.iovecs.initialize(repeating: clinux_bytes(), count: Self.slotCount)
        self.reset(0..<Self.slotCount)
    }

    deinit {
        self.messageHeaders.deallocate()
        self.iovecs.deallocate()
        self.addressBuffer.deallocate()
        self.controlBuffer.deallocate()
        self.payloadBuffer.deallocate()
    }

    // MARK: Receiving

    /// Receives client datagrams.
    ///
    /// The caller must release the slots with ``reset(_:)``.
    func receiveRequests(from socket: CInt) -> ReceiveResult {
        self.flush()
        return self.receive(from: socket, atMost: Self.slotCount)
    }

    /// Receives up to `limit` backend datagrams.
    ///
    /// The caller must pass each slot to `enqueueResponse`.
    func receiveResponses(from socket: CInt, atMost limit: Int, for replySocket: DatagramReplySocket) -> ReceiveResult {
        self.flushIfNeeded(for: replySocket)
        return self.receive(from: socket, atMost: limit)
    }

    /// Returns a slot for a locally generated datagram.
    ///
    /// The caller must pass it to `enqueueResponse`.
    func nextFreeSlot(for replySocket: DatagramReplySocket) -> (slot: Int, memory: UnsafeMutableRawPointer) {
        self.flushIfNeeded(for: replySocket)
        return (self.unsentSlotCount, self.payloadBuffer + self.unsentSlotCount * Self.slotSize)
    }

    private func flushIfNeeded(for replySocket: DatagramReplySocket) {
        if self.unsentSlotCount == Self.slotCount || self.replySocket?.socket != replySocket.socket { self.flush() }
        self.replySocket = replySocket
    }

    private func receive(from socket: CInt, atMost limit: Int) -> ReceiveResult {
        let first = self.unsentSlotCount
        let room = UInt32(min(limit, Self.slotCount - first))
        let count = clinux_receive(socket, self.messageHeaders + first, room, CInt(MSG_DONTWAIT), nil)
        return count < 0 ? .failure(errno) : .datagrams(first..<first + Int(count))
    }

    func senderAddress(_ slot: Int) -> RawSocketAddress {
        RawSocketAddress(
            self.addressBuffer + slot * RawSocketAddress.size,
            count: Int(self.messageHeaders[slot].message.name_length)
        )
    }

    func controlMessages(_ slot: Int) -> ControlMessages {
        ControlMessages(
            self.controlBuffer + slot * ControlMessages.bufferSize,
            count: Int(self.messageHeaders[slot].message.control_length)
        )
    }

    func receivedDatagrams(_ slot: Int, _ controlMessages: ControlMessages) -> ReceivedDatagrams {
        let bytes = Int(self.messageHeaders[slot].length)
        return ReceivedDatagrams(
            byteCount: bytes,
            segmentSize: controlMessages.segmentSize < bytes ? controlMessages.segmentSize : 0
        )
    }

    /// Returns the datagram payload stored in a buffer slot.
    func payload(_ slot: Int, _ arrival: ReceivedDatagrams) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: self.payloadBuffer + slot * Self.slotSize, count: arrival.byteCount)
    }

    func reset(_ slots: Range<Int>) {
        for slot in slots {
            self.iovecs[slot] = clinux_bytes(
                start: self.payloadBuffer + slot * Self.slotSize,
                count: UInt(Self.slotSize)
            )
            self.messageHeaders[slot].message = clinux_message(
                name: self.addressBuffer + slot * RawSocketAddress.size,
                name_length: UInt32(RawSocketAddress.size),
                pieces: self.iovecs + slot,
                piece_count: 1,
                control: self.controlBuffer + slot * ControlMessages.bufferSize,
                control_length: UInt(ControlMessages.bufferSize),
                flags: 0
            )
        }
    }

    // MARK: Sending

    /// Sends a slot on a connected socket, and returns the errno or 0.
    func forward(_ slot: Int, _ arrival: ReceivedDatagrams, to socket: CInt) -> CInt {
        guard arrival.segmentSize > 0 else {
            let content = self.payload(slot, arrival)
            return Glibc.send(socket, content.baseAddress, content.count, Self.sendFlags) < 0 ? errno : 0
        }
        self.messageHeaders[slot].message.name = nil
        self.messageHeaders[slot].message.name_length = 0
        self.prepare(slot, arrival, control: 0)
        return self.sendSlot(slot, by: socket)
    }

    /// Queues a slot to be sent to a client with the rest of this event loop iteration's datagrams.
    func enqueueResponse(_ slot: Int, _ arrival: ReceivedDatagrams, to path: DatagramPath, ecn: UInt8 = 0) {
        var control = 0
        if path.local != LocalAddress() {
            control = ControlMessages.write(
                localAddress: path.local,
                isIPv6: self.replySocket?.isIPv6 ?? false,
                to: self.controlBuffer + slot * ControlMessages.bufferSize
            )
        }
        if ecn != 0 {
            let pointer = self.controlBuffer + slot * ControlMessages.bufferSize + control
            control += ControlMessages.write(
                ecn: ecn,
                toIPv4: path.client.address?.isIPv4 == true,
                to: pointer
            )
        }
        self.messageHeaders[slot].message.name_length = path.client.write(
            to: self.addressBuffer + slot * RawSocketAddress.size
        )
        self.prepare(slot, arrival, control: control)
        self.unsentSlotCount = slot + 1
    }

    /// Sends all queued datagrams.
    func flush() {
        guard self.unsentSlotCount > 0, let replySocket = self.replySocket else { return }
        var next = 0
        while next < self.unsentSlotCount {
            let count = UInt32(self.unsentSlotCount - next)
            let sent = clinux_send(replySocket.socket, self.messageHeaders + next, count, Self.sendFlags)
            if sent > 0 {
                next += Int(sent)
                continue
            }
            // The error belongs to the first unsent datagram.
            if self.sendSlot(next, by: replySocket.socket) != 0 {
                replySocket.onDropped(self.outgoingDatagrams[next].count)
            }
            next += 1
        }
        self.reset(0..<self.unsentSlotCount)
        self.unsentSlotCount = 0
    }

    /// Sets a slot's length and segment size.
    ///
    /// `control` is the size of the control messages already written.
    private func prepare(_ slot: Int, _ arrival: ReceivedDatagrams, control: Int) {
        var control = control
        if arrival.segmentSize > 0 {
            let pointer = self.controlBuffer + slot * ControlMessages.bufferSize + control
            control += ControlMessages.write(segmentSize: arrival.segmentSize, to: pointer)
        }
        self.messageHeaders[slot].message.control_length = UInt(control)
        // Restore the full range, since an earlier attempt may have sent it segment by segment.
        self.iovecs[slot] = clinux_bytes(
            start: self.payloadBuffer + slot * Self.slotSize,
            count: UInt(arrival.byteCount)
        )
        self.outgoingDatagrams[slot] = arrival
    }

    /// Sends one slot, falling back to one call per datagram if GSO fails.
    ///
    /// GSO fails if the device does not support it or the segments exceed the path MTU.
    ///
    /// Returns ECONNREFUSED only if nothing was sent, so the caller can resend the whole slot to another backend.
    private func sendSlot(_ slot: Int, by socket: CInt) -> CInt {
        guard clinux_send(socket, self.messageHeaders + slot, 1, Self.sendFlags) < 1 else { return 0 }
        let (code, arrival) = (errno, self.outgoingDatagrams[slot])
        guard arrival.segmentSize > 0, [EIO, EINVAL, EMSGSIZE].contains(code) else { return code }
        // The segment size is the last of the control messages.
        self.messageHeaders[slot].message.control_length -= UInt(ControlMessages.segmentMessageSize)
        var failure: CInt = 0
        for offset in stride(from: 0, to: arrival.byteCount, by: arrival.segmentSize) {
            let count = min(arrival.segmentSize, arrival.byteCount - offset)
            self.iovecs[slot] = clinux_bytes(
                start: self.payloadBuffer + slot * Self.slotSize + offset,
                count: UInt(count)
            )
            if clinux_send(socket, self.messageHeaders + slot, 1, Self.sendFlags) == 1 { continue }
            guard errno == ECONNREFUSED else {
                failure = errno
                continue
            }
            if offset == 0 { return ECONNREFUSED }
            // The error refers to an earlier segment and is reported once. This segment has not been sent.
            if clinux_send(socket, self.messageHeaders + slot, 1, Self.sendFlags) < 1 { failure = EIO }
        }
        return failure
    }
}
