import Backends
import NIOConcurrencyHelpers

/// The limit on a listener's client connections; further clients wait in the kernel's queue, as with HAProxy's `maxconn`.
final class ConnectionSlots: Sendable {
    private let slots: Slots
    /// Called as soon as there is room again, to go on accepting.
    private let waiting = NIOLockedValueBox<[@Sendable () -> Void]>([])

    /// `limit`: Nil for any number.
    init(limit: Int?) {
        self.slots = Slots(limit: limit)
    }

    /// Whether connections have to be counted.
    ///
    /// Connections that were accepted before a reload brings a limit are not counted.
    var isLimited: Bool { self.slots.isLimited }

    /// How many more connections may come.
    var room: Int { self.slots.room }

    func enter() { self.slots.acquireAnyway() }

    /// A connection that was counted is closed.
    func leave() {
        self.slots.release()
        self.tellOfRoom()
    }

    /// Changes how many there may be.
    func setLimit(_ limit: Int?) {
        if self.slots.setLimit(limit) { self.tellOfRoom() }
    }

    /// Calls `action` once when there is room, from whatever thread makes it.
    func whenRoom(_ action: @escaping @Sendable () -> Void) {
        self.waiting.withLockedValue { $0.append(action) }
        // A connection may have been closed just before the action was added.
        if self.room > 0 { self.tellOfRoom() }
    }

    private func tellOfRoom() {
        let actions = self.waiting.withLockedValue { waiting in
            defer { waiting = [] }
            return waiting
        }
        for action in actions { action() }
    }
}
