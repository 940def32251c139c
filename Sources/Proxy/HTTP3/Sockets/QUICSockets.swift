import ApusConfiguration
import EventLoops
import Glibc
import NIOConcurrencyHelpers
import NIOCore
import Synchronization
import Systemd

/// The UDP sockets of one HTTP/3 port and their ownership.
///
/// A socket's index is its slot.
///
/// Each slot belongs to one event loop, and a node opens one per loop. If systemd holds the sockets for all instances
/// of a host, an instance claims slots with fcntl(2) locks on the first socket. The kernel releases them whenever the
/// process exits, so an unlocked slot has no live connections.
///
/// Closing any descriptor of a socket drops the process's locks, so inherited sockets are never duplicated or closed.
final class QUICSockets: Sendable {
    /// The number of slots that a connection ID can encode.
    static let maxSlots = 256
    /// The maximum number of UDP sockets (slots) that one instance claims.
    private static let maxClaimedSlots = 16

    /// The meaning of a lock.
    ///
    /// The raw value is the byte offset for slot 0.
    private enum LockKind: Int {
        case owned = 0
        case accepting = 256
    }

    private struct State {
        /// The byte offsets of this process's fcntl locks, tracked here because `F_GETLK` reports only those of other
        /// processes.
        var heldLockOffsets: Set<Int> = []
        /// The slots that this process last steered new connections to.
        var steeredSlots: [Int]?
    }

    /// The sockets, indexed by slot.
    let descriptors: [CInt]
    let address: SocketAddress
    let isInherited: Bool
    /// Whether any of this node's HTTP/3 sockets has received a datagram.
    let hasReceivedPackets = Atomic(false)
    private let state = NIOLockedValueBox(State())

    private init(_ descriptors: [CInt], address: SocketAddress, isInherited: Bool) {
        self.descriptors = descriptors
        self.address = address
        self.isInherited = isInherited
    }

    deinit {
        // Close all sockets together, because closing one changes the socket indices in the `SO_REUSEPORT` group.
        if !self.isInherited { for socket in self.descriptors { close(socket) } }
    }

    /// Opens a port exclusively.
    ///
    /// Throws ``ListeningSocket/Failure``.
    static func open(_ address: SocketAddress, count: Int) throws -> QUICSockets {
        // Fail if another process has bound the address, since its sockets would share the `SO_REUSEPORT` group.
        try DatagramSocket.checkAddressUnused(address)
        var sockets: [CInt] = []
        do {
            for _ in 0..<min(count, Self.maxSlots) { sockets.append(try DatagramSocket.open(address)) }
        } catch {
            for socket in sockets { close(socket) }
            throw error
        }
        return QUICSockets(sockets, address: address, isInherited: false)
    }

    /// Groups the datagram sockets inherited from systemd by name and address, in bind order.
    static func all(of inherited: [InheritedSocket]) -> [String: [QUICSockets]] {
        Dictionary(grouping: inherited.filter { $0.kind == .datagram }, by: \.name).mapValues { sockets in
            Dictionary(grouping: sockets.map(\.descriptor)) { ListeningSocket.boundAddress(of: $0) }
                .compactMap { address, all in
                    address.map { QUICSockets(Array(all.prefix(Self.maxSlots)), address: $0, isInherited: true) }
                }
        }
    }

    // MARK: Slots

    /// Claims up to `wanted` slots.
    ///
    /// With shared sockets it takes at most half the free ones, leaving some for others.
    func claimSlots(_ wanted: Int) -> [Int] {
        self.state.withLockedValue { state in
            let freeSlots = self.descriptors.indices.filter { !self.isLocked(.owned, $0, state) }
            let count = self.isInherited ? min(wanted, Self.maxClaimedSlots, (freeSlots.count + 1) / 2) : wanted
            var claimed: [Int] = []
            for slot in freeSlots where claimed.count < count && self.setLock(.owned, slot, to: true, &state) {
                claimed.append(slot)
            }
            return claimed
        }
    }

    /// Releases a slot that has no more connections.
    func release(_ slot: Int) { self.state.withLockedValue { _ = self.setLock(.owned, slot, to: false, &$0) } }

    /// Whether no process currently owns the slot.
    func isSlotUnowned(_ slot: Int) -> Bool {
        self.descriptors.indices.contains(slot) && self.state.withLockedValue { !self.isLocked(.owned, slot, $0) }
    }

    /// A snapshot of slot ownership.
    struct SlotStatus {
        /// The lowest socket index that accepts new connections.
        ///
        /// Its owner also reads the unowned sockets.
        let firstAcceptingSlot: Int?
        let freeSlots: [Int]
        /// Whether the kernel rejected the steering program.
        let steeringAttachFailed: Bool
    }

    /// Marks this node's slots as accepting or not, and steers new connections to all instances' accepting slots.
    func updateSteering(_ slots: [Int], accepting: Bool) -> SlotStatus {
        self.state.withLockedValue { state in
            for slot in slots { _ = self.setLock(.accepting, slot, to: accepting, &state) }
            let freeSlots = self.descriptors.indices.filter { !self.isLocked(.owned, $0, state) }
            let taking = self.descriptors.indices.filter {
                !freeSlots.contains($0) && self.isLocked(.accepting, $0, state)
            }
            // If no slot is accepting, new connections queue on a free socket for the next instance.
            let steeredSlots = taking.isEmpty ? Array(freeSlots.prefix(1)) : taking
            // Instances that share the sockets overwrite each other's BPF steering program, so one of them reattaches
            // it at every check.
            let isDue =
                steeredSlots != state.steeredSlots || taking.first.map(slots.contains) == true && self.isInherited
            state.steeredSlots = steeredSlots
            let steeringAttachFailed =
                isDue && self.descriptors.count > 1
                && !SteeringProgram(newConnectionsTo: steeredSlots).attach(to: self.descriptors[0])
            return SlotStatus(
                firstAcceptingSlot: taking.first,
                freeSlots: freeSlots,
                steeringAttachFailed: steeringAttachFailed
            )
        }
    }

    private func isLocked(_ kind: LockKind, _ slot: Int, _ state: State) -> Bool {
        if state.heldLockOffsets.contains(kind.rawValue + slot) { return true }
        guard self.isInherited else { return false }
        var lock = Self.lock(F_WRLCK, on: kind.rawValue + slot)
        // Treat an error as locked.
        return fcntl(self.descriptors[0], F_GETLK, &lock) != 0 || lock.l_type != Int16(F_UNLCK)
    }

    /// Acquires or releases a slot's fcntl lock.
    ///
    /// Returns false if another process holds it.
    private func setLock(_ kind: LockKind, _ slot: Int, to isSet: Bool, _ state: inout State) -> Bool {
        let byte = kind.rawValue + slot
        guard state.heldLockOffsets.contains(byte) != isSet else { return true }
        var lock = Self.lock(isSet ? F_WRLCK : F_UNLCK, on: byte)
        guard !self.isInherited || fcntl(self.descriptors[0], F_SETLK, &lock) == 0 else { return false }
        if isSet { state.heldLockOffsets.insert(byte) } else { state.heldLockOffsets.remove(byte) }
        return true
    }

    private static func lock(_ kind: CInt, on byte: Int) -> flock {
        flock(l_type: Int16(kind), l_whence: Int16(SEEK_SET), l_start: byte, l_len: 1, l_pid: 0)
    }
}
