import Control
import Glibc
import Statistics

/// Describes the remaining work of a draining backend.
struct DrainProgress: Equatable {
    /// Requests, connections and sessions in flight on all nodes.
    let inFlight: Int
    private let servesStickySessions: Bool
    /// The approximate number of recent clients with a sticky cookie, if known.
    private let sessions: Int?
    /// The deadline of the remaining sessions in Unix seconds, if any.
    private let sessionDeadline: Int?

    /// Creates a snapshot.
    ///
    /// `sessions` is the cluster-wide ``BackendReport/sessions``.
    init(_ backend: BackendReport, sessions: Int? = nil) {
        self.sessions = backend.keepsSessions ? sessions : nil
        self.inFlight = max(backend.inFlight.local, backend.inFlight.cluster)
        self.servesStickySessions = backend.keepsSessions
        self.sessionDeadline = backend.sessionsClosedAt
    }

    var hasRemainingWork: Bool { self.inFlight > 0 || self.servesStickySessions }

    /// Returns the progress line.
    ///
    /// `now` is in Unix seconds.
    func statusLine(now: Int) -> String {
        let until = self.sessionDeadline.map { end in
            let rest = end > now ? " (in \(ReportFormatter.formatDuration(seconds: Double(end - now))))" : ""
            return "until \(Self.formatLocalTime(end)) at the latest\(rest)"
        }
        guard self.servesStickySessions else {
            let what =
                "waiting for \(self.inFlight) \(self.inFlight == 1 ? "request or session" : "requests and sessions")"
            return [what, until].compactMap { $0 }.joined(separator: ", ")
        }
        let lately = self.sessions.map { number in
            " (\(number == 0 ? "none" : "about \(number)") active in the last two minutes)"
        }
        let clients =
            "waiting for the sessions of clients with a sticky cookie\(lately ?? ""), \(self.inFlight) in flight now"
        return "\(clients), \(until ?? "until it is undrained")"
    }

    /// Formats a local time, including the date unless it is today.
    private static func formatLocalTime(_ seconds: Int) -> String {
        var (moment, now, parts, today) = (time_t(seconds), time(nil), tm(), tm())
        localtime_r(&moment, &parts)
        localtime_r(&now, &today)
        let isToday = parts.tm_yday == today.tm_yday && parts.tm_year == today.tm_year
        var buffer = [CChar](repeating: 0, count: 64)
        let count = strftime(&buffer, buffer.count, isToday ? "%H:%M:%S" : "%Y-%m-%d %H:%M:%S", &parts)
        return String(decoding: buffer.prefix(count).map(UInt8.init(bitPattern:)), as: UTF8.self)
    }
}
