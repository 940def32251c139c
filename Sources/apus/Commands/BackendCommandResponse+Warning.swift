import Control
import Terminal

extension BackendCommandResponse {
    /// Warns on stderr if the override was applied but not persisted.
    func warnIfNotPersisted() { Console.warnIfNotPersisted(self.persistenceError) }

    /// Prints a note if the override ends when the backend leaves service discovery.
    func printLifetimeNote() {
        guard self.endsWithAddress == true else { return }
        Console.print("this override ends 20 s after the backend leaves service discovery; use --keep to retain it")
    }
}

extension BackendListResponse {
    /// Warns if the change was not persisted, or if some members are too old to apply it.
    func printWarnings() {
        Console.warnIfNotPersisted(self.persistenceError)
        guard !self.outdatedMembers.isEmpty else { return }
        let names = self.outdatedMembers.joined(separator: ", ")
        Console.printError("apus: members on an earlier release ignore this change until upgraded: \(names)")
    }
}

extension Console {
    fileprivate static func warnIfNotPersisted(_ reason: String?) {
        guard let reason else { return }
        self.printError("apus: the change is applied but not saved to disk, so a restart may undo it: \(reason)")
    }
}
