/// Maps sockets to their sources: gives each socket an identifier, which the kernel returns in its events.
///
/// A pointer to the source would not be safe: the kernel still reports events of a closed socket while a child process that is
/// just being started holds a copy of its descriptor. An outdated identifier refers to no source.
struct SocketSourceTable {
    private struct Slot {
        var source: SocketSource?
        /// Incremented when the file descriptor is reused, so that stale epoll events can be recognized.
        var generation: UInt32 = 0
    }

    private var slots: [Slot] = []

    /// Stores the source of a socket; returns the identifier, which is valid until the socket is removed.
    mutating func add(_ source: SocketSource, for socket: CInt) -> UInt64 {
        let index = Int(socket)
        while self.slots.count <= index { self.slots.append(Slot()) }
        if self.slots[index].source !== source {
            self.slots[index].source = source
            self.slots[index].generation &+= 1
        }
        return UInt64(self.slots[index].generation) << 32 | UInt64(index)
    }

    mutating func remove(_ socket: CInt) {
        let index = Int(socket)
        if self.slots.indices.contains(index) { self.slots[index].source = nil }
    }

    /// Returns the socket source for an epoll event's token, or nil if the token is stale.
    func source(forToken name: UInt64) -> SocketSource? {
        let index = Int(name & 0xFFFF_FFFF)
        guard self.slots.indices.contains(index), UInt64(self.slots[index].generation) == name >> 32 else {
            return nil
        }
        return self.slots[index].source
    }

    /// An upper bound on the number of sources.
    var size: Int { self.slots.count }

    var sources: [SocketSource] { self.slots.compactMap(\.source) }
}
