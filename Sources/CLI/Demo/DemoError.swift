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
        case .noDirectory(let code):
            "cannot create a temporary directory: \(String(cString: strerror(code))); set TMPDIR to a writable directory"
        case .cannotWrite(let path, let code): "cannot write \(path): \(String(cString: strerror(code)))"
        case .notStarted(let name, let log): "\(name) did not start\(Self.messageSuffix(quotingLog: log))"
        case .exitedEarly(let name, let log): "\(name) exited early\(Self.messageSuffix(quotingLog: log))"
        case .uncleanExit(let names, let log):
            "\(names.joined(separator: ", ")) did not exit cleanly\(Self.messageSuffix(quotingLog: log))"
        case .noTraffic: "no request succeeded"
        case .unresponsive(let name): "\(name) is not responding"
        case .commandRejected(let name, let reason): "\(name) rejected a command: \(reason)"
        case .fileLimitTooLow(let limit):
            "the open file limit is \(limit), but \(OpenFileLimit.requiredDescriptors) are needed: raise ulimit -n"
        case .interrupted: "interrupted during startup"
        }
    }

    private static func messageSuffix(quotingLog log: String) -> String {
        log.isEmpty ? "" : "; its log:\n\(log)"
    }
}
