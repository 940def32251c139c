import Base
import CLinux
import EventLoops
import Glibc

/// The socket by which an event loop sends answers to a listener's clients.
struct DatagramOutlet {
    /// The listener's socket on this loop.
    let socket: CInt
    let isIPv6: Bool
    /// Called with how many answers the kernel did not accept.
    let lost: (_ count: Int) -> Void
}

/// What one system call put into one slot: a datagram, or several of one size that the kernel has joined.
struct ReceivedDatagrams {
    /// Bytes of all of them.
    let bytes: Int
    /// Bytes of each but the last; 0 for a single one.
    let segmentSize: Int

    var count: Int { self.segmentSize == 0 ? 1 : (self.bytes + self.segmentSize - 1) / self.segmentSize }
}

/// Buffers, called slots, for the datagrams that one event loop receives or sends with one system call.
///
/// Answers are not copied: they are sent from the slot that they were received into, once the client's address has replaced the
/// backend's there. Answers of one iteration of the event loop are sent with one call, as long as they go out by one socket.
///
/// Confined to its event loop.
final class DatagramBatch {
    /// Datagrams of one call at most.
    static let slotCount = 32
    /// Bytes of a slot: any datagram fits (65,507), and so do joined ones.
    private static let slotSize = 65_536
    private static let flags = CInt(MSG_DONTWAIT) | CInt(MSG_NOSIGNAL)

    enum Received {
        case datagrams(Range<Int>)
        /// There are none, or the socket has an error: the value of errno.
        case failure(CInt)
    }

    private let headers = UnsafeMutablePointer<clinux_datagram>.allocate(capacity: DatagramBatch.slotCount)
    private let pieces = UnsafeMutablePointer<clinux_bytes>.allocate(capacity: DatagramBatch.slotCount)
    private let names = UnsafeMutableRawPointer.allocate(
        byteCount: DatagramBatch.slotCount * SocketName.size,
        alignment: 32
    )
    private let controls = UnsafeMutableRawPointer.allocate(
        byteCount: DatagramBatch.slotCount * ControlMessages.size,
        alignment: 16
    )
    private let bytes = UnsafeMutableRawPointer.allocate(
        byteCount: DatagramBatch.slotCount * DatagramBatch.slotSize,
        alignment: 4_096
    )
    /// By slot, what is to be sent.
    private var leaving = [ReceivedDatagrams](
        repeating: ReceivedDatagrams(bytes: 0, segmentSize: 0),
        count: DatagramBatch.slotCount
    )
    /// How many slots have answers that are to be sent: the first ones; all others are free to receive into.
    private var waiting = 0
    private var outlet: DatagramOutlet?

    init() {
        self.headers.initialize(repeating: clinux_datagram(), count: Self.slotCount)
        self.pieces.initialize(repeating: clinux_bytes(), count: Self.slotCount)
        self.makeReady(0..<Self.slotCount)
    }

    deinit {
        self.headers.deallocate()
        self.pieces.deallocate()
        self.names.deallocate()
        self.controls.deallocate()
        self.bytes.deallocate()
    }

    // MARK: Receiving

    /// Receives what a listener's clients have sent; the slots are to be given back by ``makeReady(_:)``.
    func receiveRequests(from socket: CInt) -> Received {
        self.flush()
        return self.receive(from: socket, atMost: Self.slotCount)
    }

    /// Receives at most `limit` answers of a backend; ``answer(_:_:to:congestion:)`` must follow for each slot.
    func receiveAnswers(from socket: CInt, atMost limit: Int, for outlet: DatagramOutlet) -> Received {
        self.makeRoom(for: outlet)
        return self.receive(from: socket, atMost: limit)
    }

    /// A slot for an answer that the node writes itself, and its memory; ``answer(_:_:to:congestion:)`` must follow.
    func freeSlot(for outlet: DatagramOutlet) -> (slot: Int, memory: UnsafeMutableRawPointer) {
        self.makeRoom(for: outlet)
        return (self.waiting, self.bytes + self.waiting * Self.slotSize)
    }

    private func makeRoom(for outlet: DatagramOutlet) {
        if self.waiting == Self.slotCount || self.outlet?.socket != outlet.socket { self.flush() }
        self.outlet = outlet
    }

    private func receive(from socket: CInt, atMost limit: Int) -> Received {
        let first = self.waiting
        let room = UInt32(min(limit, Self.slotCount - first))
        let count = clinux_receive(socket, self.headers + first, room, CInt(MSG_DONTWAIT), nil)
        return count < 0 ? .failure(errno) : .datagrams(first..<first + Int(count))
    }

    func sender(_ slot: Int) -> SocketName {
        SocketName(self.names + slot * SocketName.size, count: Int(self.headers[slot].message.name_length))
    }

    func remarks(_ slot: Int) -> ControlMessages {
        ControlMessages(
            self.controls + slot * ControlMessages.size,
            count: Int(self.headers[slot].message.control_length)
        )
    }

    func arrival(_ slot: Int, _ remarks: ControlMessages) -> ReceivedDatagrams {
        let bytes = Int(self.headers[slot].length)
        return ReceivedDatagrams(bytes: bytes, segmentSize: remarks.segmentSize < bytes ? remarks.segmentSize : 0)
    }

    /// The bytes in a slot.
    func content(_ slot: Int, _ arrival: ReceivedDatagrams) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: self.bytes + slot * Self.slotSize, count: arrival.bytes)
    }

    func makeReady(_ slots: Range<Int>) {
        for slot in slots {
            self.pieces[slot] = clinux_bytes(start: self.bytes + slot * Self.slotSize, count: UInt(Self.slotSize))
            self.headers[slot].message = clinux_message(
                name: self.names + slot * SocketName.size,
                name_length: UInt32(SocketName.size),
                pieces: self.pieces + slot,
                piece_count: 1,
                control: self.controls + slot * ControlMessages.size,
                control_length: UInt(ControlMessages.size),
                flags: 0
            )
        }
    }

    // MARK: Sending

    /// Forwards what is in a slot by a connected socket; returns the value of errno, 0 when the kernel accepted it.
    func forward(_ slot: Int, _ arrival: ReceivedDatagrams, to socket: CInt) -> CInt {
        guard arrival.segmentSize > 0 else {
            let content = self.content(slot, arrival)
            return Glibc.send(socket, content.baseAddress, content.count, Self.flags) < 0 ? errno : 0
        }
        self.headers[slot].message.name = nil
        self.headers[slot].message.name_length = 0
        self.prepare(slot, arrival, control: 0)
        return self.sendAlone(slot, by: socket)
    }

    /// Queues the answer in a slot for a client; it is sent with all others of this iteration of the event loop.
    ///
    /// `congestion`: The ECN field for its IP header.
    func answer(_ slot: Int, _ arrival: ReceivedDatagrams, to path: DatagramPath, congestion: UInt8 = 0) {
        var control = 0
        if path.local != LocalAddress() {
            control = ControlMessages.write(
                local: path.local,
                isIPv6: self.outlet?.isIPv6 ?? false,
                to: self.controls + slot * ControlMessages.size
            )
        }
        if congestion != 0 {
            let place = self.controls + slot * ControlMessages.size + control
            control += ControlMessages.write(
                congestion: congestion,
                toIPv4: path.client.address?.isIPv4 == true,
                to: place
            )
        }
        self.headers[slot].message.name_length = path.client.write(to: self.names + slot * SocketName.size)
        self.prepare(slot, arrival, control: control)
        self.waiting = slot + 1
    }

    /// Sends all answers that wait.
    func flush() {
        guard self.waiting > 0, let outlet = self.outlet else { return }
        var next = 0
        while next < self.waiting {
            let count = UInt32(self.waiting - next)
            let sent = clinux_send(outlet.socket, self.headers + next, count, Self.flags)
            if sent > 0 {
                next += Int(sent)
                continue
            }
            // The first of the remaining answers is the one that cannot be sent.
            if self.sendAlone(next, by: outlet.socket) != 0 {
                outlet.lost(self.leaving[next].count)
            }
            next += 1
        }
        self.makeReady(0..<self.waiting)
        self.waiting = 0
    }

    /// Sets length and segment size of what is sent from a slot; `control`: bytes of control messages that are there.
    private func prepare(_ slot: Int, _ arrival: ReceivedDatagrams, control: Int) {
        var control = control
        if arrival.segmentSize > 0 {
            let place = self.controls + slot * ControlMessages.size + control
            control += ControlMessages.write(segmentSize: arrival.segmentSize, to: place)
        }
        self.headers[slot].message.control_length = UInt(control)
        // The whole content again, since an earlier attempt may have sent it in pieces.
        self.pieces[slot] = clinux_bytes(start: self.bytes + slot * Self.slotSize, count: UInt(arrival.bytes))
        self.leaving[slot] = arrival
    }

    /// Sends one slot; joined datagrams are sent one by one where they cannot be sent joined.
    ///
    /// Not every device can split them, and none can when they are too long for the path.
    ///
    /// Returns ECONNREFUSED only where nothing was sent: the caller then sends all of it to another backend.
    private func sendAlone(_ slot: Int, by socket: CInt) -> CInt {
        guard clinux_send(socket, self.headers + slot, 1, Self.flags) < 1 else { return 0 }
        let (code, arrival) = (errno, self.leaving[slot])
        guard arrival.segmentSize > 0, [EIO, EINVAL, EMSGSIZE].contains(code) else { return code }
        // The segment size is the last of the control messages.
        self.headers[slot].message.control_length -= UInt(ControlMessages.segmentSpace)
        var failure: CInt = 0
        for offset in stride(from: 0, to: arrival.bytes, by: arrival.segmentSize) {
            let count = min(arrival.segmentSize, arrival.bytes - offset)
            self.pieces[slot] = clinux_bytes(start: self.bytes + slot * Self.slotSize + offset, count: UInt(count))
            if clinux_send(socket, self.headers + slot, 1, Self.flags) == 1 { continue }
            guard errno == ECONNREFUSED else {
                failure = errno
                continue
            }
            if offset == 0 { return ECONNREFUSED }
            // The error reports the refusal of an earlier piece, and only once; this piece has not been sent.
            if clinux_send(socket, self.headers + slot, 1, Self.flags) < 1 { failure = EIO }
        }
        return failure
    }
}
