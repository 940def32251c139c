import Control
import Discovery
import Gossip

extension BackendOverrideCommand {
    /// The backend property that the command overrides.
    var overrideSubject: BackendOverride.Subject {
        switch self.change {
        case .weight: BackendOverride.Subject(pool: self.pool, backend: self.backend, property: .weight)
        case .drain: BackendOverride.Subject(pool: self.pool, backend: self.backend, property: .drain)
        }
    }

    /// The value that the command stores for the backend: its weight, 1 to drain it, or nil to clear the override.
    var weightOrDrainFlag: UInt32? {
        switch self.change {
        case .weight(let weight): weight.map { UInt32(clamping: $0) }
        case .drain(let isDraining): isDraining ? 1 : nil
        }
    }

    /// Returns the time in Unix milliseconds at which the command's weight or drain override expires, if any.
    ///
    /// Overrides are normally removed once service discovery stops listing their backend. Discovery never lists a
    /// static backend, so in a pool with both kinds, a static backend's override is marked permanent.
    func overrideExpiry(now: UInt64, origin: BackendOrigin) -> UInt64? {
        if let expires = self.expiresAfter { return now &+ UInt64(max(0, min(expires / .milliseconds(1), 1e15))) }
        return self.weightOrDrainFlag != nil && (self.persistsWhenBackendLeavesPool || origin == .alongsideLists)
            ? BackendOverride.farFutureExpiry(from: now) : nil
    }
}
