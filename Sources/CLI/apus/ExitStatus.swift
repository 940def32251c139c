import ArgumentParser

/// Exit codes from sysexits.h, besides 0 and ArgumentParser's 64 for usage errors.
enum ExitStatus {
    static let failed = ExitCode(1)
    /// The node could not be reached.
    static let unreachable = ExitCode(69)
    /// The configuration is invalid or unreadable.
    static let badConfiguration = ExitCode(78)
}
