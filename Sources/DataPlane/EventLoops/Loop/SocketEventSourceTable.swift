/// Maps the tokens in epoll events to the ``SocketEventSource`` objects that handle them.
///
/// A pointer would be unsafe as a token: epoll still reports events for a closed socket while a newly spawned child
/// process holds a copy of its descriptor. A stale token maps to nothing.
struct SocketEventSourceTable {
    private struct Slot {
        var source: SocketEventSource?
        /// Incremented when the file descriptor is reused, so that stale epoll events can be recognized.
        var generation: UInt32 = 0
    }

    private var slots: [Slot] = []

    /// Registers the object that handles a socket's events, and returns its epoll token, which is valid until the
    /// socket is removed.
    mutating func add(_ source: SocketEventSource, for socket: CInt) -> UInt64 {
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
    func source(forToken token: UInt64) -> SocketEventSource? {
        let index = Int(token & 0xFFFF_FFFF)
        guard self.slots.indices.contains(index), UInt64(self.slots[index].generation) == token >> 32 else {
            return nil
        }
        return self.slots[index].source
    }

    /// An upper bound on the number of registered sockets.
    var slotCount: Int { self.slots.count }

    var sources: [SocketEventSource] { self.slots.compactMap(\.source) }
}
