import ArgumentParser
import Base
import Terminal

/// Exit codes from sysexits.h, besides 0 and ArgumentParser's 64 for usage errors.
enum ExitStatus {
    static let failed = ExitCode(1)
    /// The node could not be reached.
    static let unreachable = ExitCode(69)
    /// The configuration is invalid or unreadable.
    static let badConfiguration = ExitCode(78)

    /// Prints an error message, and returns the error that exits with 1.
    static func failure(_ message: String) -> any Error {
        Console.printError(TextSanitizer.sanitize("apus: \(message)"))
        return failed
    }
}
