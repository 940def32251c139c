import Base
import CLinux
import EventLoops
import Glibc

/// The socket on which an event loop sends datagrams to a listener's clients.
struct DatagramReplySocket {
    /// The file descriptor of the listener's UDP socket on this event loop.
    let socket: CInt
    let isIPv6: Bool
    /// Called with the number of datagrams that could not be sent.
    let onDropped: (_ count: Int) -> Void
}

/// The sizes of the data in one receive buffer: a single datagram, or several coalesced by UDP GRO.
struct ReceivedDatagramSizes {
    /// The total payload size of the datagrams in bytes.
    let byteCount: Int
    /// The size in bytes of each datagram coalesced by UDP GRO, except possibly the last, or 0 for a single datagram.
    let segmentSize: Int

    var datagramCount: Int { self.segmentSize == 0 ? 1 : (self.byteCount + self.segmentSize - 1) / self.segmentSize }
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
    /// The size of each buffer in bytes, which fits any datagram (65,507 bytes) or group coalesced by UDP GRO.
    private static let bytesPerSlot = 65_536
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
        byteCount: DatagramBatch.slotCount * SocketControlMessages.bufferSize,
        alignment: 16
    )
    private let payloadBuffer = UnsafeMutableRawPointer.allocate(
        byteCount: DatagramBatch.slotCount * DatagramBatch.bytesPerSlot,
        alignment: 4_096
    )
    /// The payload and segment sizes of the datagrams that wait to be sent, indexed by buffer slot.
    private var outgoingDatagrams = [ReceivedDatagramSizes](
        repeating: ReceivedDatagramSizes(byteCount: 0, segmentSize: 0),
        count: DatagramBatch.slotCount
    )
    /// The number of buffers at the start of the batch that hold unsent responses.
    ///
    /// The rest are free for receiving.
    private var unsentSlotCount = 0
    private var replySocket: DatagramReplySocket?

    init() {
        self.messageHeaders.initialize(repeating: clinux_datagram(), count: Self.slotCount)
        self.iovecs.initialize(repeating: clinux_bytes(), count: Self.slotCount)
        self.releaseSlots(0..<Self.slotCount)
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
    /// The caller must release the slots with ``releaseSlots(_:)``.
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

    /// Returns a free buffer and its index for a locally generated datagram.
    ///
    /// The caller must pass the index to `enqueueResponse`.
    func nextFreeSlot(for replySocket: DatagramReplySocket) -> (slot: Int, memory: UnsafeMutableRawPointer) {
        self.flushIfNeeded(for: replySocket)
        return (self.unsentSlotCount, self.payloadBuffer + self.unsentSlotCount * Self.bytesPerSlot)
    }

    private func flushIfNeeded(for replySocket: DatagramReplySocket) {
        if self.unsentSlotCount == Self.slotCount || self.replySocket?.socket != replySocket.socket { self.flush() }
        self.replySocket = replySocket
    }

    private func receive(from socket: CInt, atMost limit: Int) -> ReceiveResult {
        let first = self.unsentSlotCount
        let freeSlots = UInt32(min(limit, Self.slotCount - first))
        let count = clinux_receive(socket, self.messageHeaders + first, freeSlots, CInt(MSG_DONTWAIT), nil)
        return count < 0 ? .failure(errno) : .datagrams(first..<first + Int(count))
    }

    func senderAddress(_ slot: Int) -> RawSocketAddress {
        RawSocketAddress(
            self.addressBuffer + slot * RawSocketAddress.size,
            count: Int(self.messageHeaders[slot].message.name_length)
        )
    }

    func controlMessages(_ slot: Int) -> SocketControlMessages {
        SocketControlMessages(
            self.controlBuffer + slot * SocketControlMessages.bufferSize,
            count: Int(self.messageHeaders[slot].message.control_length)
        )
    }

    func datagramSizes(inSlot slot: Int, _ controlMessages: SocketControlMessages) -> ReceivedDatagramSizes {
        let bytes = Int(self.messageHeaders[slot].length)
        return ReceivedDatagramSizes(
            byteCount: bytes,
            segmentSize: controlMessages.segmentSize < bytes ? controlMessages.segmentSize : 0
        )
    }

    /// Returns the datagram payload stored in a buffer slot.
    func payload(_ slot: Int, _ sizes: ReceivedDatagramSizes) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: self.payloadBuffer + slot * Self.bytesPerSlot, count: sizes.byteCount)
    }

    func releaseSlots(_ slots: Range<Int>) {
        for slot in slots {
            self.iovecs[slot] = clinux_bytes(
                start: self.payloadBuffer + slot * Self.bytesPerSlot,
                count: UInt(Self.bytesPerSlot)
            )
            self.messageHeaders[slot].message = clinux_message(
                name: self.addressBuffer + slot * RawSocketAddress.size,
                name_length: UInt32(RawSocketAddress.size),
                pieces: self.iovecs + slot,
                piece_count: 1,
                control: self.controlBuffer + slot * SocketControlMessages.bufferSize,
                control_length: UInt(SocketControlMessages.bufferSize),
                flags: 0
            )
        }
    }

    // MARK: Sending

    /// Sends the datagrams in a buffer slot on a connected socket, and returns the errno, or 0 on success.
    func forwardReturningErrno(slot: Int, _ sizes: ReceivedDatagramSizes, to socket: CInt) -> CInt {
        guard sizes.segmentSize > 0 else {
            let content = self.payload(slot, sizes)
            return Glibc.send(socket, content.baseAddress, content.count, Self.sendFlags) < 0 ? errno : 0
        }
        self.messageHeaders[slot].message.name = nil
        self.messageHeaders[slot].message.name_length = 0
        self.prepareForSending(slot, sizes, controlMessageBytes: 0)
        return self.sendDatagramsInSlot(slot, on: socket)
    }

    /// Queues the datagrams in a buffer slot, to be sent to a client with the others of this event loop iteration.
    func enqueueResponse(
        _ slot: Int,
        _ sizes: ReceivedDatagramSizes,
        to addressPair: DatagramAddressPair,
        ecn: UInt8 = 0
    ) {
        var control = 0
        if addressPair.local != DatagramLocalAddress() {
            control = SocketControlMessages.write(
                localAddress: addressPair.local,
                isIPv6: self.replySocket?.isIPv6 ?? false,
                to: self.controlBuffer + slot * SocketControlMessages.bufferSize
            )
        }
        if ecn != 0 {
            let pointer = self.controlBuffer + slot * SocketControlMessages.bufferSize + control
            control += SocketControlMessages.write(
                ecn: ecn,
                toIPv4: addressPair.client.address?.isIPv4 == true,
                to: pointer
            )
        }
        self.messageHeaders[slot].message.name_length = addressPair.client.writeSockaddr(
            to: self.addressBuffer + slot * RawSocketAddress.size
        )
        self.prepareForSending(slot, sizes, controlMessageBytes: control)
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
            // `sendmmsg` failed at the first unsent message, so retry that one on its own.
            if self.sendDatagramsInSlot(next, on: replySocket.socket) != 0 {
                replySocket.onDropped(self.outgoingDatagrams[next].datagramCount)
            }
            next += 1
        }
        self.releaseSlots(0..<self.unsentSlotCount)
        self.unsentSlotCount = 0
    }

    /// Sets the length and GSO segment size of one outgoing message.
    ///
    /// `control` is the size in bytes of the control messages already written.
    private func prepareForSending(_ slot: Int, _ sizes: ReceivedDatagramSizes, controlMessageBytes control: Int) {
        var control = control
        if sizes.segmentSize > 0 {
            let pointer = self.controlBuffer + slot * SocketControlMessages.bufferSize + control
            control += SocketControlMessages.write(segmentSize: sizes.segmentSize, to: pointer)
        }
        self.messageHeaders[slot].message.control_length = UInt(control)
        // Reset the iovec to the whole payload, since an earlier attempt may have sent it segment by segment.
        self.iovecs[slot] = clinux_bytes(
            start: self.payloadBuffer + slot * Self.bytesPerSlot,
            count: UInt(sizes.byteCount)
        )
        self.outgoingDatagrams[slot] = sizes
    }

    /// Sends the datagrams in one buffer of the batch, with one system call per datagram if UDP GSO fails.
    ///
    /// GSO fails if the device does not support it or the segments exceed the path MTU.
    ///
    /// Returns ECONNREFUSED only if nothing was sent, so the caller can resend them all to another backend.
    private func sendDatagramsInSlot(_ slot: Int, on socket: CInt) -> CInt {
        guard clinux_send(socket, self.messageHeaders + slot, 1, Self.sendFlags) < 1 else { return 0 }
        let (code, arrival) = (errno, self.outgoingDatagrams[slot])
        guard arrival.segmentSize > 0, [EIO, EINVAL, EMSGSIZE].contains(code) else { return code }
        // Disable GSO by dropping the last control message, which holds the segment size.
        self.messageHeaders[slot].message.control_length -= UInt(SocketControlMessages.gsoMessageSize)
        var failure: CInt = 0
        for offset in stride(from: 0, to: arrival.byteCount, by: arrival.segmentSize) {
            let count = min(arrival.segmentSize, arrival.byteCount - offset)
            self.iovecs[slot] = clinux_bytes(
                start: self.payloadBuffer + slot * Self.bytesPerSlot + offset,
                count: UInt(count)
            )
            if clinux_send(socket, self.messageHeaders + slot, 1, Self.sendFlags) == 1 { continue }
            guard errno == ECONNREFUSED else {
                failure = errno
                continue
            }
            if offset == 0 { return ECONNREFUSED }
            // The kernel reported an error from an earlier segment instead of sending this one, so send it again.
            if clinux_send(socket, self.messageHeaders + slot, 1, Self.sendFlags) < 1 { failure = EIO }
        }
        return failure
    }
}
