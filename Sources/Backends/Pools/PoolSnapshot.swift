package import Balancing

/// The state of a pool that the control side publishes: the table to pick from, and which backends may be used.
package struct PoolSnapshot: Sendable {
    /// The list of backends, to whose indices all else here refers.
    package let roster: PoolRoster
    /// What event loops pick by.
    package let table: PickTable
    /// By backend, whether it takes new requests.
    package let isUsable: [Bool]
    /// By backend, whether that is so and it has a weight.
    let takesNew: [Bool]
    /// By backend, whether checks say that it is down; a backend that is only drained or ejected is not.
    let isDown: [Bool]
    /// By backend, whether connections to it are kept: for new requests, or for the sessions that it still has.
    package let keepsConnections: [Bool]
    /// By backend, whether an operator drains it.
    package let isDrained: [Bool]
    /// By backend, whether streams of tcp listeners that it has are to end.
    package let endsStreams: [Bool]

    /// Whether all backends are in use, and none has exchanges or streams that are to leave it.
    package var isCalm: Bool {
        !self.keepsConnections.contains(false) && !self.isDown.contains(true) && !self.endsStreams.contains(true)
    }

    /// Whether a backend may come by itself that takes requests: one that is not drained and does not take any now.
    package var mayRecover: Bool { self.isUsable.isEmpty || zip(self.isUsable, self.isDrained).contains { !$0 && !$1 } }

    /// Whether exchanges at a backend are to leave it: checks found it down, and others can stand in.
    package func mustLeave(_ index: Int) -> Bool {
        self.isDown[index] && !self.isUsable[index] && self.isUsable.contains(true)
    }

    /// Whether a UDP session is to leave its backend, which takes nothing new while others do.
    ///
    /// It is down, its drain has lasted as long as the pool lets it, or it has not answered for a while (`isSilent`).
    package func endsSession(at index: Int, isSilent: Bool) -> Bool {
        guard !self.takesNew[index], isSilent || self.isDown[index] || self.endsStreams[index] else { return false }
        return self.takesNew.contains(true)
    }
}
