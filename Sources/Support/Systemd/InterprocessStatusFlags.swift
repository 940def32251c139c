import Glibc

/// Flags through which the processes that share listening sockets see each other's state, without gossip or files.
///
/// A flag is an fcntl(2) read lock on a byte range of each socket, so the kernel clears it when its process exits. The
/// length of the range is the flag's expiry time in monotonic milliseconds, and readers test the byte for the current
/// time. The flags of a hung process therefore expire.
///
/// Closing any descriptor of a socket also releases the process's locks, until the flags are set again.
package struct InterprocessStatusFlags: Sendable {
    /// A status flag of an Apus instance; the raw values must stay stable, because other releases read them.
    package enum Flag: Int {
        /// The instance passes all readiness checks.
        case ready = 1
        /// The instance accepts new connections and has capacity for them.
        case accepting = 2
        /// The instance has open client connections or may receive new ones.
        ///
        /// This flag does not expire, since a hung process keeps its connections.
        case inUse = 3
        /// This Apus process has applied a drain of the whole host (`apus node drain --host`); this flag does not expire.
        case hostDrained = 4

        fileprivate var expires: Bool { self == .ready || self == .accepting }
        fileprivate var lockRangeOffset: Int { self.rawValue * 2 * InterprocessStatusFlags.lockRangeLength }
    }

    private static let lockRangeLength = 1 << 48
    /// The time in milliseconds after which an instance's status flag expires unless it is renewed.
    private static let flagLifetimeMilliseconds = 1_000

    private let socketDescriptors: [CInt]

    package init(on sockets: [InheritedSocket]) {
        self.socketDescriptors = sockets.filter { $0.kind == .stream }.map(\.descriptor)
    }

    /// Sets, renews or clears a status flag, which other instances see as an fcntl(2) lock on the shared sockets.
    package func set(_ flag: Flag, to isSet: Bool) {
        let length =
            isSet && flag.expires ? Self.monotonicMilliseconds + Self.flagLifetimeMilliseconds : Self.lockRangeLength
        var lock = Self.makeFileLock(isSet ? F_RDLCK : F_UNLCK, start: flag.lockRangeOffset, length: length)
        for descriptor in self.socketDescriptors { _ = fcntl(descriptor, F_SETLK, &lock) }
    }

    /// Returns the PID of another Apus process that has set `flag` on any shared socket; nil if there is none.
    package func pidOfOtherProcess(withFlag flag: Flag) -> Int32? {
        for descriptor in self.socketDescriptors {
            if let process = Self.lockHolderPID(of: flag, on: descriptor) { return process }
        }
        return nil
    }

    /// Whether another process has set `flag` on a socket.
    package static func isSetByOther(_ flag: Flag, on descriptor: CInt) -> Bool {
        self.lockHolderPID(of: flag, on: descriptor) != nil
    }

    /// Whether each shared listening socket has at least one other process that has set `flag`.
    package func isSetByOthersOnAllSockets(_ flag: Flag) -> Bool {
        !self.socketDescriptors.isEmpty
            && self.socketDescriptors.allSatisfy { Self.lockHolderPID(of: flag, on: $0) != nil }
    }

    private static func lockHolderPID(of flag: Flag, on descriptor: CInt) -> pid_t? {
        var lock = self.makeFileLock(F_WRLCK, start: flag.lockRangeOffset + self.monotonicMilliseconds, length: 1)
        return fcntl(descriptor, F_GETLK, &lock) == 0 && lock.l_type != Int16(F_UNLCK) ? lock.l_pid : nil
    }

    private static func makeFileLock(_ type: CInt, start: Int, length: Int) -> flock {
        flock(l_type: Int16(type), l_whence: Int16(SEEK_SET), l_start: start, l_len: length, l_pid: 0)
    }

    private static var monotonicMilliseconds: Int {
        var time = timespec()
        clock_gettime(CLOCK_MONOTONIC, &time)
        return time.tv_sec * 1_000 + time.tv_nsec / 1_000_000
    }
}
