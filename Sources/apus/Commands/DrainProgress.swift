import Control
import Glibc
import Statistics

/// What a drained backend still has, in words.
struct DrainProgress: Equatable {
    /// Requests, connections and sessions in flight on all nodes.
    let inFlight: Int
    private let keepsSessions: Bool
    /// Clients with a sticky cookie that came lately, about; nil where that is not known.
    private let sessions: Int?
    /// When what is left ends, in seconds since 1970; nil for never.
    private let end: Int?

    /// `sessions`: See ``BackendReport/sessions``, of all members.
    init(_ backend: BackendReport, sessions: Int? = nil) {
        self.sessions = backend.keepsSessions ? sessions : nil
        self.inFlight = max(backend.inFlight.local, backend.inFlight.cluster)
        self.keepsSessions = backend.keepsSessions
        self.end = backend.sessionsEnd
    }

    var isWaiting: Bool { self.inFlight > 0 || self.keepsSessions }

    /// The line for an operator; `now` is in seconds since 1970.
    func text(now: Int) -> String {
        let until = self.end.map { end in
            let rest = end > now ? " (in \(ReportText.uptime(seconds: Double(end - now))))" : ""
            return "until \(Self.clock(end)) at the latest\(rest)"
        }
        guard self.keepsSessions else {
            let what =
                "waiting for \(self.inFlight) \(self.inFlight == 1 ? "request or session" : "requests and sessions")"
            return [what, until].compactMap { $0 }.joined(separator: ", ")
        }
        let lately = self.sessions.map { number in
            " (\(number == 0 ? "none" : "about \(number)") came in the last two minutes)"
        }
        let clients =
            "waiting for the sessions of clients with a sticky cookie\(lately ?? ""), \(self.inFlight) in flight now"
        return "\(clients), \(until ?? "until it is undrained")"
    }

    /// A time of today by this host's clock; with the day for another one.
    private static func clock(_ seconds: Int) -> String {
        var (moment, now, parts, today) = (time_t(seconds), time(nil), tm(), tm())
        localtime_r(&moment, &parts)
        localtime_r(&now, &today)
        let isToday = parts.tm_yday == today.tm_yday && parts.tm_year == today.tm_year
        var buffer = [CChar](repeating: 0, count: 64)
        let count = strftime(&buffer, buffer.count, isToday ? "%H:%M:%S" : "%Y-%m-%d %H:%M:%S", &parts)
        return String(decoding: buffer.prefix(count).map(UInt8.init(bitPattern:)), as: UTF8.self)
    }
}
