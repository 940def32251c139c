import Glibc

enum DemoError: Error, CustomStringConvertible {
    case noDirectory(Int32)
    case cannotWrite(String, Int32)
    case notStarted(String, log: String)
    case exitedEarly(String, log: String)
    case uncleanExit([String], log: String)
    case noTraffic
    case unresponsive(String)
    case commandRejected(String, String)
    case fileLimitTooLow(Int)
    case interrupted

    var description: String {
        switch self {
        case .noDirectory(let code): "cannot make a temporary directory: \(String(cString: strerror(code)))"
        case .cannotWrite(let path, let code): "cannot write \(path): \(String(cString: strerror(code)))"
        case .notStarted(let name, let log): "\(name) did not start\(Self.logSuffix(log))"
        case .exitedEarly(let name, let log): "\(name) exited early\(Self.logSuffix(log))"
        case .uncleanExit(let names, let log):
            "\(names.joined(separator: ", ")) did not exit cleanly\(Self.logSuffix(log))"
        case .noTraffic: "no request succeeded"
        case .unresponsive(let name): "\(name) is not responding"
        case .commandRejected(let name, let reason): "\(name) rejected a command: \(reason)"
        case .fileLimitTooLow(let limit):
            "a process may open \(limit) files only, and \(FileLimit.requiredDescriptors) are needed: raise the limit (ulimit -n)"
        case .interrupted: "interrupted during startup"
        }
    }

    private static func logSuffix(_ log: String) -> String {
        log.isEmpty ? "" : "; its log:\n\(log)"
    }
}
