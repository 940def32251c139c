import Glibc

enum DemoError: Error, CustomStringConvertible {
    case noDirectory(Int32)
    case cannotWrite(String, Int32)
    case notStarted(String, log: String)
    case endedEarly(String, log: String)
    case endedBadly([String], log: String)
    case noTraffic
    case hangs(String)
    case refused(String, String)
    case tooFewFiles(Int)
    case interrupted

    var description: String {
        switch self {
        case .noDirectory(let code): "cannot make a temporary directory: \(String(cString: strerror(code)))"
        case .cannotWrite(let path, let code): "cannot write \(path): \(String(cString: strerror(code)))"
        case .notStarted(let name, let log): "\(name) did not start\(Self.quoted(log))"
        case .endedEarly(let name, let log): "\(name) exited early\(Self.quoted(log))"
        case .endedBadly(let names, let log): "\(names.joined(separator: ", ")) did not exit cleanly\(Self.quoted(log))"
        case .noTraffic: "no request succeeded"
        case .hangs(let name): "\(name) is not responding"
        case .refused(let name, let reason): "\(name) rejected a command: \(reason)"
        case .tooFewFiles(let limit):
            "a process may open \(limit) files only, and \(FileLimit.needed) are needed: raise the limit (ulimit -n)"
        case .interrupted: "interrupted during startup"
        }
    }

    private static func quoted(_ log: String) -> String {
        log.isEmpty ? "" : "; its log:\n\(log)"
    }
}
