import Control
import Gossip

/// The override change needed to add or remove a backend, given the pool's current state.
enum BackendOverrideAction: Equatable {
    /// Set the override that adds or removes the backend to this value, or clear it if nil.
    case setOverride(UInt32?)
    /// The pool is already in the requested state.
    case noChange
    /// The backend does not exist.
    case notFound(String)
    /// The command conflicts with the pool's state.
    case conflict(String)

    /// Decides how to carry out a command that adds a backend to a pool or removes it.
    ///
    /// Removing a configured backend sets an override. Adding it again clears that override instead of setting another,
    /// so the backend still leaves the pool when it is removed from the configuration.
    ///
    /// - Parameters:
    ///   - command: The requested change.
    ///   - address: The backend's address.
    ///   - isConfigured: Whether the backend is in the pool without any override.
    ///   - current: The value of the override that currently adds or removes the backend, if any.
    init(_ command: AddRemoveBackendCommand, address: String, isConfigured: Bool, current: UInt32?) {
        let isAdded = current != nil && current != BackendOverride.removedFromPoolValue
        switch command.change {
        case .add(let weight) where isAdded || !isConfigured:
            self = .setOverride(UInt32(clamping: weight ?? 1))
        case .add(let weight) where weight != nil || command.expiresAfter != nil:
            self = .conflict(
                """
                pool \(command.pool) already has \(address) in its configuration; use apus weight to change its \
                weight
                """
            )
        case .add: self = current == nil ? .noChange : .setOverride(nil)
        case .remove where isConfigured: self = .setOverride(BackendOverride.removedFromPoolValue)
        case .remove where isAdded && command.expiresAfter != nil:
            self = .conflict(
                "\(address) was added at runtime, so it cannot be removed temporarily; use apus drain --expires"
            )
        case .remove where isAdded: self = .setOverride(nil)
        case .remove where current == BackendOverride.removedFromPoolValue: self = .noChange
        case .remove: self = .notFound("pool \(command.pool) has no backend \(address); apus pools lists them")
        }
    }
}
