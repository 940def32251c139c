import ApusConfiguration
import EventLoops
import Glibc
import NIOConcurrencyHelpers
import NIOCore
import Synchronization
import Systemd

/// The UDP sockets of one port of HTTP/3, and who reads which; a socket's place among them is its slot.
///
/// Each slot belongs to one event loop. A node opens one for each of its loops. Where systemd holds them for all instances of a host,
/// an instance claims slots by locks on the first socket (fcntl(2)). The kernel releases these when the process ends, however it
/// ends: so a slot without a lock has no living connections.
///
/// A process loses such locks when it closes any descriptor of the socket, so inherited ones are neither duplicated nor closed.
final class QUICSockets: Sendable {
    /// What fits into a connection ID.
    static let slotsMax = 256
    /// The most slots that one instance claims.
    private static let claimMax = 16

    /// What a lock says of a slot; the number is the first of the bytes that are locked for it.
    private enum Mark: Int {
        case owned = 0
        case accepting = 256
    }

    private struct State {
        /// The bytes that this process has locked, which the kernel does not report to it.
        var marks: Set<Int> = []
        /// The slots that it last told the kernel to give new connections to.
        var steered: [Int]?
    }

    /// By slot.
    let descriptors: [CInt]
    let address: SocketAddress
    let isInherited: Bool
    /// Whether any datagram has come to this node's slots.
    let hasPackets = Atomic(false)
    private let state = NIOLockedValueBox(State())

    private init(_ descriptors: [CInt], address: SocketAddress, isInherited: Bool) {
        self.descriptors = descriptors
        self.address = address
        self.isInherited = isInherited
    }

    deinit {
        // All together, since the slot of a socket that is closed would go to the last one.
        if !self.isInherited { for socket in self.descriptors { close(socket) } }
    }

    /// Opens a port that nobody else has; throws ``ListeningSocket/Failure``.
    static func open(_ address: SocketAddress, count: Int) throws -> QUICSockets {
        // Sockets of another process would be among those that the kernel chooses from.
        try DatagramSocket.checkFree(address)
        var sockets: [CInt] = []
        do {
            for _ in 0..<min(count, Self.slotsMax) { sockets.append(try DatagramSocket.open(address)) }
        } catch {
            for socket in sockets { close(socket) }
            throw error
        }
        return QUICSockets(sockets, address: address, isInherited: false)
    }

    /// The datagram sockets that systemd passed, by their names; those of one address come in the order in which they were bound.
    static func all(of inherited: [InheritedSocket]) -> [String: [QUICSockets]] {
        Dictionary(grouping: inherited.filter { $0.kind == .datagram }, by: \.name).mapValues { sockets in
            Dictionary(grouping: sockets.map(\.descriptor)) { ListeningSocket.boundAddress(of: $0) }
                .compactMap { address, all in
                    address.map { QUICSockets(Array(all.prefix(Self.slotsMax)), address: $0, isInherited: true) }
                }
        }
    }

    // MARK: Slots

    /// Takes up to so many slots; of those that instances share at most half of the free ones, so that the next gets some, too.
    func claim(_ wanted: Int) -> [Int] {
        self.state.withLockedValue { state in
            let free = self.descriptors.indices.filter { !self.has(.owned, $0, state) }
            let count = self.isInherited ? min(wanted, Self.claimMax, (free.count + 1) / 2) : wanted
            var claimed: [Int] = []
            for slot in free where claimed.count < count && self.set(.owned, slot, to: true, &state) {
                claimed.append(slot)
            }
            return claimed
        }
    }

    /// Gives back a slot that has no connections any more.
    func release(_ slot: Int) { self.state.withLockedValue { _ = self.set(.owned, slot, to: false, &$0) } }

    /// Whether no process has a slot at this moment.
    func isFree(_ slot: Int) -> Bool {
        self.descriptors.indices.contains(slot) && self.state.withLockedValue { !self.has(.owned, slot, $0) }
    }

    /// What a look at all slots has found.
    struct Review {
        /// The lowest slot that takes new connections; its owner reads the free ones.
        let caretaker: Int?
        let free: [Int]
        /// Whether the kernel has refused the program that chooses a packet's socket.
        let isRefused: Bool
    }

    /// Says whether some slots of this node take new connections, and tells the kernel of all that do now, whoever has them.
    func review(_ slots: [Int], accepting: Bool) -> Review {
        self.state.withLockedValue { state in
            for slot in slots { _ = self.set(.accepting, slot, to: accepting, &state) }
            let free = self.descriptors.indices.filter { !self.has(.owned, $0, state) }
            let taking = self.descriptors.indices.filter { !free.contains($0) && self.has(.accepting, $0, state) }
            // While nobody takes them, new connections wait in a free socket for the next instance.
            let steered = taking.isEmpty ? Array(free.prefix(1)) : taking
            // Instances that share the sockets overwrite one another's program, so one of them sets it each time.
            let isDue = steered != state.steered || taking.first.map(slots.contains) == true && self.isInherited
            state.steered = steered
            let isRefused =
                isDue && self.descriptors.count > 1
                && !SteeringProgram(newConnectionsTo: steered).attach(to: self.descriptors[0])
            return Review(caretaker: taking.first, free: free, isRefused: isRefused)
        }
    }

    private func has(_ mark: Mark, _ slot: Int, _ state: State) -> Bool {
        if state.marks.contains(mark.rawValue + slot) { return true }
        guard self.isInherited else { return false }
        var lock = Self.lock(F_WRLCK, on: mark.rawValue + slot)
        // In doubt somebody has it.
        return fcntl(self.descriptors[0], F_GETLK, &lock) != 0 || lock.l_type != Int16(F_UNLCK)
    }

    /// False when another process has the lock.
    private func set(_ mark: Mark, _ slot: Int, to isSet: Bool, _ state: inout State) -> Bool {
        let byte = mark.rawValue + slot
        guard state.marks.contains(byte) != isSet else { return true }
        var lock = Self.lock(isSet ? F_WRLCK : F_UNLCK, on: byte)
        guard !self.isInherited || fcntl(self.descriptors[0], F_SETLK, &lock) == 0 else { return false }
        if isSet { state.marks.insert(byte) } else { state.marks.remove(byte) }
        return true
    }

    private static func lock(_ kind: CInt, on byte: Int) -> flock {
        flock(l_type: Int16(kind), l_whence: Int16(SEEK_SET), l_start: byte, l_len: 1, l_pid: 0)
    }
}
