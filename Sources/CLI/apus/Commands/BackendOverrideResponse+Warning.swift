import Base
import Control
import Terminal

extension BackendOverrideResponse {
    /// Warns on stderr if a backend override, such as a drain or weight change, took effect but was not saved to disk.
    func warnIfNotPersisted() { Console.warnIfNotPersisted(self.persistenceError, members: self.unconfirmedMembers) }

    /// Prints a note if the drain or weight override will expire once service discovery no longer lists the backend.
    func printOverrideExpiryNote() {
        guard self.expiresWhenBackendLeavesPool == true else { return }
        Console.print("this override ends 20 s after the backend leaves service discovery; use --keep to retain it")
    }
}

extension AddRemoveBackendResponse {
    /// The backends that the command has added or removed.
    var targets: [BackendArgument] {
        (self.backendNames ?? [self.address]).map { BackendArgument(pool: self.pool, backend: $0) }
    }

    /// Whether an override drains the backend or sets its weight to 0.
    var isKeptFromTraffic: Bool { (self.overrides ?? []).contains { $0.weight ?? 0 == 0 } }

    /// Prints the drains and weights that still apply to the backend.
    func warnOfOverrides() {
        for entry in self.overrides ?? [] {
            let target: String = "\(entry.pool)/\(entry.backend)"
            let (state, remedy): (String, String) =
                entry.weight.map { ("still has weight \($0)", "weight \(target) --reset") } ?? (
                    "is still drained", "undrain \(target)"
                )
            Console.printError(
                TextSanitizer.sanitize(
                    "apus: warning: \(target) \(state), as set through \(entry.originNode); to end that: apus \(remedy)"
                )
            )
        }
    }

    /// Warns if the change was not saved to disk.
    func printWarnings() {
        Console.warnIfNotPersisted(self.persistenceError, members: self.unconfirmedMembers)
    }
}

extension Console {
    static func warnOfNoBackend(in pool: String) {
        self.printError("apus: warning: \(pool) has no backend left that is up")
    }

    static func warnIfNotPersisted(_ reason: String?, members: [String: String]?) {
        for (member, reason) in (members ?? [:]).sorted(by: <) {
            self.printError(TextSanitizer.sanitize("apus: \(member) has not confirmed storing the change: \(reason)"))
        }
        guard let reason else { return }
        self.printError("apus: the change is applied but not saved to disk, so a restart may undo it: \(reason)")
    }
}
