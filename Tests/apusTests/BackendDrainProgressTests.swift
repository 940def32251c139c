import Statistics
import TestTraits
import Testing

@testable import apus

@Suite("Drain progress messages", .sockets)
struct BackendDrainProgressTests {
    private func text(inFlight: Int, keepsSessions: Bool = false, sessions: Int? = nil, end: Int? = nil) -> String {
        var backend = BackendReport()
        (backend.inFlight, backend.servesStickySessions) = (.init(local: 1, cluster: inFlight), keepsSessions)
        backend.drainDeadlineUnixSeconds = end
        return BackendDrainProgress(backend, stickySessionCount: sessions).statusLine(now: 1_000_000)
    }

    @Test("the message has the count and the deadline")
    func words() {
        #expect(self.text(inFlight: 1) == "waiting for 1 request or session")
        let limited = self.text(inFlight: 12, end: 1_000_075)
        #expect(limited.hasPrefix("waiting for 12 requests and sessions, until 1970-01-12 "))
        #expect(limited.hasSuffix(" at the latest (in 1m 15s)"))
        let sticky = self.text(inFlight: 3, keepsSessions: true, end: 1_000_300)
        #expect(sticky.hasPrefix("waiting for the sessions of clients with a sticky cookie, 3 in flight now, until "))
        let counted =
            "waiting for the sessions of clients with a sticky cookie (about 12 active in the last two minutes), "
        #expect(
            self.text(inFlight: 0, keepsSessions: true, sessions: 12)
                == counted + "1 in flight now, until it is undrained"
        )
        let idle = self.text(inFlight: 0, keepsSessions: true, sessions: 0)
        #expect(idle.contains(" (none active in the last two minutes), "))
        #expect(sticky.hasSuffix("(in 5m)") || sticky.hasSuffix("(in 5m 0s)"))
    }

    @Test("an idle backend without sessions is not waited for")
    func idle() {
        var backend = BackendReport()
        #expect(!BackendDrainProgress(backend).hasRemainingWork)
        backend.servesStickySessions = true
        #expect(BackendDrainProgress(backend).hasRemainingWork)
    }
}
