import Glibc

/// Keeps one of a socket's two kernel buffers within its share of a ``SocketBufferBudget``.
///
/// The kernel tunes the buffer as usual until it outgrows that share, and again once the share has grown.
struct SocketBufferCap {
    enum Direction {
        case send
        case receive

        var option: CInt { self == .send ? SO_SNDBUF : SO_RCVBUF }
        /// The buffer's bit in `SO_BUF_LOCK`.
        var lockBit: CInt { self == .send ? 1 : 2 }
        /// The size below which no buffer is capped, which is about what a new connection has.
        var minSize: Int { self == .send ? 64 << 10 : 128 << 10 }
        /// The bytes between two checks; a single read can multiply the receive buffer.
        var checkInterval: Int { self == .send ? 64 << 10 : 16 << 10 }
    }

    /// `SO_BUF_LOCK`, which turns the tuning of each buffer off or on since Linux 5.14.
    private static let lockOption: CInt = 72
    /// The largest size that a process can set under the default `net.core.rmem_max`.
    private static let maxSettableSize: Int = 425_984
    /// The largest size from which tuning resumes.
    private static let maxResumedSize: Int = 4 << 20

    private var uncheckedBytes: Int32 = 0
    /// The buffer's size at the last check, which is its claim in ``period``.
    private var size: Int32 = 0
    private var period: UInt16 = 0
    private var isCapped: Bool = false

    /// Counts transferred bytes, and returns whether a check is due.
    @inline(__always)
    mutating func count(_ bytes: Int, _ direction: Direction) -> Bool {
        let total: Int = Int(self.uncheckedBytes) &+ bytes
        let isDue: Bool = total >= direction.checkInterval
        self.uncheckedBytes = isDue ? 0 : Int32(truncatingIfNeeded: total)
        return isDue
    }

    /// Claims the buffer's size, after capping the buffer or lifting its cap if its share calls for that.
    mutating func check(_ socket: CInt, _ direction: Direction, against budget: SocketBufferBudget) {
        let period: UInt16 = budget.period
        guard self.isCapped ? period != self.period : budget.isLimited,
            var size = Self.option(direction.option, of: socket)
        else { return }
        let claimed: Int = period == self.period ? Int(self.size) : 0
        let share: Int = max(direction.minSize, budget.share(claimed: claimed))
        if size > share {
            self.cap(socket, direction, at: share)
            size = Self.option(direction.option, of: socket) ?? size
        } else if self.isCapped, share / 4 >= size {
            Self.setSize(min(share / 2, Self.maxResumedSize), direction, of: socket)
            self.isCapped = !Self.setLocked(false, direction, of: socket)
            size = Self.option(direction.option, of: socket) ?? size
        }
        budget.claim(size - claimed)
        (self.size, self.period) = (Int32(clamping: size), period)
    }

    private mutating func cap(_ socket: CInt, _ direction: Direction, at share: Int) {
        self.isCapped = true
        guard direction == .receive else { return Self.setSize(share, direction, of: socket) }
        // The peer may already use the window of the previous size, and would lose segments in a smaller buffer.
        let previous: Int = Int(self.size)
        if previous > Self.maxSettableSize, Self.setLocked(true, direction, of: socket) { return }
        Self.setSize(max(share, previous), direction, of: socket)
    }

    /// Sets the size, which also ends the kernel's tuning; the kernel doubles the value (socket(7)).
    private static func setSize(_ size: Int, _ direction: Direction, of socket: CInt) {
        var value: CInt = CInt(clamping: size / 2)
        _ = setsockopt(socket, SOL_SOCKET, direction.option, &value, socklen_t(MemoryLayout<CInt>.size))
    }

    /// Ends or resumes the kernel's tuning without changing the size, and returns whether the kernel supports that.
    private static func setLocked(_ isLocked: Bool, _ direction: Direction, of socket: CInt) -> Bool {
        guard let locks = self.option(self.lockOption, of: socket) else { return false }
        var value: CInt = isLocked ? CInt(locks) | direction.lockBit : CInt(locks) & ~direction.lockBit
        return setsockopt(socket, SOL_SOCKET, self.lockOption, &value, socklen_t(MemoryLayout<CInt>.size)) == 0
    }

    private static func option(_ name: CInt, of socket: CInt) -> Int? {
        var value: CInt = 0
        var length: socklen_t = socklen_t(MemoryLayout<CInt>.size)
        return getsockopt(socket, SOL_SOCKET, name, &value, &length) == 0 ? Int(value) : nil
    }
}

extension SocketConnection {
    /// Counts bytes that are about to be offered to the kernel.
    @inline(__always)
    func limitSendBuffer(before byteCount: Int) {
        if self.output.bufferCap.count(byteCount, .send) { self.checkBuffer(.send) }
    }

    /// Counts bytes that were just read, which is when the kernel enlarges the receive buffer.
    @inline(__always)
    func limitReceiveBuffer(after byteCount: Int) {
        if self.input.bufferCap.count(byteCount, .receive) { self.checkBuffer(.receive) }
    }

    @inline(never)
    func checkBuffer(_ direction: SocketBufferCap.Direction) {
        guard let budget = self.loop.socketBufferBudget else { return }
        let socket: CInt = self.socket
        switch direction {
        case .send: self.output.bufferCap.check(socket, direction, against: budget)
        case .receive: self.input.bufferCap.check(socket, direction, against: budget)
        }
    }
}
