import Control
import Glibc
import Statistics

/// Describes the remaining work of a draining backend.
struct BackendDrainProgress: Equatable {
    /// Requests, connections and sessions in flight on all nodes.
    let inFlight: Int
    private let servesStickySessions: Bool
    /// The approximate number of recent clients with a sticky cookie, if known.
    private let stickySessionCount: Int?
    /// The drain deadline for the backend's remaining sticky sessions in Unix seconds, if any.
    private let stickyDrainDeadlineUnixSeconds: Int?
    private let tunnelDeadlineUnixSeconds: Int?

    /// Captures a backend's current drain progress.
    ///
    /// `stickySessionCount` is the cluster-wide estimate from ``BackendReport/recentStickySessions``.
    init(_ backend: BackendReport, stickySessionCount: Int? = nil) {
        self.stickySessionCount = backend.servesStickySessions ? stickySessionCount : nil
        self.inFlight = max(backend.inFlight.local, backend.inFlight.cluster)
        self.servesStickySessions = backend.servesStickySessions
        self.stickyDrainDeadlineUnixSeconds = backend.drainDeadlineUnixSeconds
        self.tunnelDeadlineUnixSeconds = backend.tunnelDeadlineUnixSeconds
    }

    var hasRemainingWork: Bool { self.inFlight > 0 || self.servesStickySessions }

    /// Returns the progress line.
    ///
    /// `now` is in Unix seconds.
    func statusLine(now: Int) -> String {
        func announce(_ deadline: Int?, _ phrase: (String) -> String) -> String? {
            guard let deadline, deadline >= now else { return nil }
            let rest: String =
                deadline > now ? " (in \(ReportFormatter.formatDuration(seconds: Double(deadline - now))))" : ""
            return phrase(Self.formatLocalTime(unixSeconds: deadline)) + rest
        }
        let until: String? = announce(self.stickyDrainDeadlineUnixSeconds) { "until \($0) at the latest" }
        guard self.servesStickySessions else {
            let what =
                "waiting for \(self.inFlight) \(self.inFlight == 1 ? "request or session" : "requests and sessions")"
            let tunnels: String? = announce(self.tunnelDeadlineUnixSeconds) { "closing any tunnels by \($0)" }
            return [what, until ?? tunnels].compactMap { $0 }.joined(separator: ", ")
        }
        let lately = self.stickySessionCount.map { number in
            " (\(number == 0 ? "none" : "about \(number)") active in the last two minutes)"
        }
        let clients =
            "waiting for the sessions of clients with a sticky cookie\(lately ?? ""), \(self.inFlight) in flight now"
        return "\(clients), \(until ?? "until it is undrained")"
    }

    /// Formats a local time, including the date unless it is today.
    private static func formatLocalTime(unixSeconds: Int) -> String {
        var (moment, now, parts, today) = (time_t(unixSeconds), time(nil), tm(), tm())
        localtime_r(&moment, &parts)
        localtime_r(&now, &today)
        let isToday = parts.tm_yday == today.tm_yday && parts.tm_year == today.tm_year
        var buffer = [UInt8](repeating: 0, count: 64)
        let count = strftime(&buffer, buffer.count, isToday ? "%H:%M:%S" : "%Y-%m-%d %H:%M:%S", &parts)
        return String(decoding: buffer.prefix(count), as: UTF8.self)
    }
}
