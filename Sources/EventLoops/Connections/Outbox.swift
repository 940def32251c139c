import NIOCore

/// Small writes of one event loop's connections, which are held while it serves events and are then sent one after another.
///
/// Bytes that arrive for a sleeping process wake it, and the sender pays for that. A receiver that gets its bytes in a burst
/// falls asleep less often, and the code of the loop and that of the kernel each stay in the processor's cache.
///
/// Confined to its event loop.
final class Outbox {
    /// The most bytes of one write: copying more costs more than holding saves.
    static let writeMax: Int = 4_096
    /// The most bytes of all writes.
    static let capacity: Int = 49_152
    /// Nanoseconds after which held writes are sent even though more events are to be served.
    static let delayMax: UInt64 = 100_000

    /// Where the bytes of a write are; empty for none.
    typealias Place = Range<UInt16>

    private let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: Outbox.capacity, alignment: 16)
    private var usedBytes: Int = 0
    /// The connections that have had a write held, in the order of the writes.
    private var senders = TurnList<SocketConnection>()
    /// When the event with the first held write had been served; nil before.
    private var heldSince: UInt64?
    /// Whether writes are held.
    private var isOpen: Bool = false

    deinit { self.memory.deallocate() }

    /// Holds writes from now on.
    func open() { self.isOpen = true }

    /// Sends what is held, and holds nothing more.
    func close() {
        self.isOpen = false
        self.sendAll()
    }

    /// Holds a write of a connection that has no other one held; returns nil where the connection has to send it itself.
    ///
    /// `fill`: Copies the bytes, of which there are `count`.
    @inline(__always)
    func hold(_ count: Int, of sender: SocketConnection, fill: (UnsafeMutableRawBufferPointer) -> Void) -> Place? {
        guard self.isOpen, count <= Self.writeMax else { return nil }
        if self.usedBytes + count > Self.capacity { self.sendAll() }
        let start = self.usedBytes
        self.usedBytes += count
        self.senders.append(sender)
        fill(UnsafeMutableRawBufferPointer(rebasing: self.memory[start..<self.usedBytes]))
        return UInt16(start)..<UInt16(self.usedBytes)
    }

    /// The bytes of a held write.
    func bytes(at place: Place) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: self.memory[Int(place.lowerBound)..<Int(place.upperBound)])
    }

    /// Called after each event, so that slow ones, such as TLS handshakes, do not delay the answers of others for long.
    func sendIfDue() {
        guard !self.senders.isEmpty else { return }
        let now = NIODeadline.now().uptimeNanoseconds
        guard let since = self.heldSince else { return self.heldSince = now }
        if now &- since >= Self.delayMax { self.sendAll() }
    }

    private func sendAll() {
        guard !self.senders.isEmpty else { return }
        let senders = self.senders.take()
        for sender in senders { sender.sendHeld() }
        self.senders.giveBack(consume senders)
        self.usedBytes = 0
        self.heldSince = nil
    }
}
