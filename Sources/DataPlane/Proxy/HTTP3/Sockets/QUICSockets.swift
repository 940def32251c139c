import ApusConfiguration
import EventLoops
import Glibc
import NIOConcurrencyHelpers
import NIOCore
import Synchronization
import Systemd

/// The UDP sockets of one HTTP/3 port and their ownership.
///
/// Each socket belongs to one event loop, and a node opens one per loop. If systemd holds the sockets for all instances
/// of a host, an instance claims socket indices with fcntl(2) locks on the first socket. The kernel releases them
/// whenever the process exits, so an unlocked socket has no live connections.
///
/// Closing any descriptor of a socket drops the process's locks, so inherited sockets are never duplicated or closed.
final class QUICSockets: Sendable {
    /// The number of socket indices that a QUIC connection ID can encode.
    static let maxSocketCount = 256
    /// The maximum number of an HTTP/3 port's UDP sockets that one Apus instance claims.
    private static let maxSocketsClaimedPerProcess = 16

    /// The kinds of fcntl byte-range lock by which an Apus instance marks a shared UDP socket as owned or as accepting.
    ///
    /// The offset of the locked byte is the raw value plus the socket's index.
    private enum LockKind: Int {
        case owned = 0
        case accepting = 256
    }

    private struct State {
        /// The byte offsets of this process's fcntl locks, tracked here because `F_GETLK` reports only those of other
        /// processes.
        var heldLockOffsets: Set<Int> = []
        /// The indices of the UDP sockets to which this process last directed new QUIC connections.
        var lastSteeredSocketIndices: [Int]?
    }

    /// The file descriptors of the port's UDP sockets, by socket index.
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

    /// Binds `count` UDP sockets to an address that no other process uses.
    ///
    /// Throws ``ListeningSocket/Failure``.
    static func open(_ address: SocketAddress, count: Int) throws -> QUICSockets {
        // Fail if another process has bound the address, since its sockets would share the `SO_REUSEPORT` group.
        try DatagramSocket.checkAddressUnused(address)
        var sockets: [CInt] = []
        do {
            for _ in 0..<min(count, Self.maxSocketCount) { sockets.append(try DatagramSocket.open(address)) }
        } catch {
            for socket in sockets { close(socket) }
            throw error
        }
        return QUICSockets(sockets, address: address, isInherited: false)
    }

    /// Groups the datagram sockets inherited from systemd by name and address, in bind order.
    static func groupsByName(of inherited: [InheritedSocket]) -> [String: [QUICSockets]] {
        Dictionary(grouping: inherited.filter { $0.kind == .datagram }, by: \.name).mapValues { sockets in
            Dictionary(grouping: sockets.map(\.descriptor)) { ListeningSocket.boundAddress(of: $0) }
                .compactMap { address, all in
                    address.map { QUICSockets(Array(all.prefix(Self.maxSocketCount)), address: $0, isInherited: true) }
                }
        }
    }

    // MARK: Socket ownership

    /// Takes ownership of up to `maxCount` UDP sockets.
    ///
    /// Of shared sockets, it takes at most half the free ones, leaving some for other instances.
    func claimSocketIndices(maxCount: Int) -> [Int] {
        self.state.withLockedValue { state in
            let unownedSocketIndices = self.descriptors.indices.filter { !self.isLocked(.owned, $0, state) }
            let count =
                self.isInherited
                ? min(maxCount, Self.maxSocketsClaimedPerProcess, (unownedSocketIndices.count + 1) / 2) : maxCount
            var claimed: [Int] = []
            for socketIndex in unownedSocketIndices
            where claimed.count < count && self.trySetLock(.owned, socketIndex, to: true, &state) {
                claimed.append(socketIndex)
            }
            return claimed
        }
    }

    /// Gives up ownership of a UDP socket that has no QUIC connections left.
    func releaseSocket(_ socketIndex: Int) {
        self.state.withLockedValue { _ = self.trySetLock(.owned, socketIndex, to: false, &$0) }
    }

    /// Whether no process currently owns the UDP socket at this index.
    func isSocketOwnedByNoProcess(at socketIndex: Int) -> Bool {
        self.descriptors.indices.contains(socketIndex)
            && self.state.withLockedValue { !self.isLocked(.owned, socketIndex, $0) }
    }

    /// A snapshot of which of the port's UDP sockets are owned by a process and accept new connections.
    struct OwnershipStatus {
        /// The lowest index of a UDP socket that accepts new connections.
        ///
        /// The process that owns it also reads the sockets that no process owns.
        let firstAcceptingSocketIndex: Int?
        let unownedSocketIndices: [Int]
        /// Whether the kernel rejected the BPF program that steers QUIC packets to sockets.
        let steeringAttachFailed: Bool
    }

    /// Marks this node's UDP sockets as accepting or not, and steers new connections to all instances' accepting
    /// sockets.
    func updateConnectionSteering(forSockets socketIndices: [Int], accepting: Bool) -> OwnershipStatus {
        self.state.withLockedValue { state in
            for socketIndex in socketIndices { _ = self.trySetLock(.accepting, socketIndex, to: accepting, &state) }
            let unownedSocketIndices = self.descriptors.indices.filter { !self.isLocked(.owned, $0, state) }
            let taking = self.descriptors.indices.filter {
                !unownedSocketIndices.contains($0) && self.isLocked(.accepting, $0, state)
            }
            // If no UDP socket is accepting, steer new connections to an unowned one, where they wait for the next
            // instance.
            let lastSteeredSocketIndices = taking.isEmpty ? Array(unownedSocketIndices.prefix(1)) : taking
            // Instances that share the sockets overwrite each other's BPF program, so the owner of the first accepting
            // socket reattaches it every time.
            let isDue =
                lastSteeredSocketIndices != state.lastSteeredSocketIndices
                || taking.first.map(socketIndices.contains) == true && self.isInherited
            state.lastSteeredSocketIndices = lastSteeredSocketIndices
            let steeringAttachFailed =
                isDue && self.descriptors.count > 1
                && !ReusePortBPFProgram(newConnectionsTo: lastSteeredSocketIndices).attach(to: self.descriptors[0])
            return OwnershipStatus(
                firstAcceptingSocketIndex: taking.first,
                unownedSocketIndices: unownedSocketIndices,
                steeringAttachFailed: steeringAttachFailed
            )
        }
    }

    private func isLocked(_ kind: LockKind, _ socketIndex: Int, _ state: State) -> Bool {
        if state.heldLockOffsets.contains(kind.rawValue + socketIndex) { return true }
        guard self.isInherited else { return false }
        var lock = Self.makeFileLock(F_WRLCK, atOffset: kind.rawValue + socketIndex)
        // If `fcntl` fails, assume that another process holds the lock.
        return fcntl(self.descriptors[0], F_GETLK, &lock) != 0 || lock.l_type != Int16(F_UNLCK)
    }

    /// Acquires or releases the fcntl lock for one UDP socket.
    ///
    /// Returns false if another process holds it.
    private func trySetLock(_ kind: LockKind, _ socketIndex: Int, to isLockHeld: Bool, _ state: inout State) -> Bool {
        let byte = kind.rawValue + socketIndex
        guard state.heldLockOffsets.contains(byte) != isLockHeld else { return true }
        var lock = Self.makeFileLock(isLockHeld ? F_WRLCK : F_UNLCK, atOffset: byte)
        guard !self.isInherited || fcntl(self.descriptors[0], F_SETLK, &lock) == 0 else { return false }
        if isLockHeld { state.heldLockOffsets.insert(byte) } else { state.heldLockOffsets.remove(byte) }
        return true
    }

    private static func makeFileLock(_ lockType: CInt, atOffset offset: Int) -> flock {
        flock(l_type: Int16(lockType), l_whence: Int16(SEEK_SET), l_start: offset, l_len: 1, l_pid: 0)
    }
}
