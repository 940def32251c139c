import Control
import Discovery
import Gossip

extension BackendCommand {
    /// The backend property that the command overrides.
    var subject: BackendOverride.Subject {
        switch self.change {
        case .weight: BackendOverride.Subject(pool: self.pool, backend: self.backend, property: .weight)
        case .drain: BackendOverride.Subject(pool: self.pool, backend: self.backend, property: .drain)
        }
    }

    /// The override's value, or nil to clear it.
    var value: UInt32? {
        switch self.change {
        case .weight(let weight): weight.map { UInt32(clamping: $0) }
        case .drain(let isDraining): isDraining ? 1 : nil
        }
    }

    /// The override's expiry in Unix milliseconds.
    ///
    /// A static backend in a pool that also uses service discovery gets a permanent override, because discovery never
    /// lists it and the override would otherwise be removed as stale.
    func expiry(now: UInt64, origin: BackendOrigin) -> UInt64? {
        if let expires = self.expires { return now &+ UInt64(max(0, min(expires / .milliseconds(1), 1e15))) }
        return self.value != nil && (self.survivesRemoval || origin == .alongsideLists)
            ? BackendOverride.permanentExpiry(from: now) : nil
    }
}
