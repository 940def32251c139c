import Control
import Gossip

/// The override change needed to add or remove a backend, given the pool's current state.
enum BackendOverrideAction: Equatable {
    /// Set the presence override to this value, or clear it if nil.
    case setOverride(UInt32?)
    /// The pool is already in the requested state.
    case noChange
    /// The backend does not exist.
    case notFound(String)
    /// The command conflicts with the pool's state.
    case conflict(String)

    /// Plans a command.
    ///
    /// Removing a configured backend sets an override. Adding it again clears that override instead of setting another,
    /// so the backend still leaves the pool when it is removed from the configuration.
    ///
    /// - Parameters:
    ///   - command: The requested change.
    ///   - address: The backend's address.
    ///   - isConfigured: Whether the backend is in the pool without any override.
    ///   - current: The value of the backend's current presence override.
    init(_ command: BackendListCommand, address: String, isConfigured: Bool, current: UInt32?) {
        let isAdded = current != nil && current != BackendOverride.removed
        switch command.change {
        case .add(let weight) where isAdded || !isConfigured:
            self = .setOverride(UInt32(clamping: weight ?? 1))
        case .add(let weight) where weight != nil || command.expires != nil:
            self = .conflict(
                """
                pool \(command.pool) already has \(address) in its configuration; use apus weight to change its \
                weight
                """
            )
        case .add: self = current == nil ? .noChange : .setOverride(nil)
        case .remove where isConfigured: self = .setOverride(BackendOverride.removed)
        case .remove where isAdded && command.expires != nil:
            self = .conflict("\(address) was added at runtime, so removal is permanent; use apus drain --expires")
        case .remove where isAdded: self = .setOverride(nil)
        case .remove where current == BackendOverride.removed: self = .noChange
        case .remove: self = .notFound("pool \(command.pool) has no backend \(address); apus pools lists them")
        }
    }
}
