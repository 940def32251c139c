import HTTPWire
import TestSupport
import Testing

@testable import Multiplexing

@Suite("Growth of HTTP/2 receive windows")
struct WindowGrowthTests {
    /// A client or backend that sends a body as fast as flow control allows, with a round trip of 80 ms.
    private final class Sender {
        let peer: FramePeer
        private let initialWindow: Int
        private var (sentBytes, acknowledgedPings) = (0, 0)

        init(isBackend: Bool = false, budget: ReceiveWindowBudget) {
            self.peer = isBackend ? FramePeer(responseLimits: .responseDefault) : FramePeer()
            self.initialWindow = isBackend ? 262_144 : 65_535
            self.peer.session.receiveWindowBudget = budget
            if isBackend {
                _ = self.peer.sendRequest("GET / HTTP/1.1\r\nHost: a\r\n\r\n")
                self.peer.send(
                    Frame(type: Frame.Kind.settings, payload: []),
                    Frame(type: Frame.Kind.settings, flags: 1, payload: [])
                )
            }
            self.peer.begin(1, isBackend ? [(":status", "200")] : QUICPeer.post, isLast: false)
        }

        /// The bytes that may be sent now.
        var credit: Int {
            min(self.initialWindow + self.peer.granted(1), 65_535 + self.peer.granted(0)) - self.sentBytes
        }

        /// Uses all credit in each round trip; the receiver takes `delay` nanoseconds to forward it.
        func run(rounds: Int, delay: UInt64 = 0) {
            for _ in 0..<rounds {
                let credit = self.credit
                for offset in stride(from: 0, to: credit, by: 16_384) {
                    let payload = [UInt8](repeating: 0, count: min(16_384, credit - offset))
                    self.peer.send(Frame(type: Frame.Kind.data, stream: 1, payload: payload).bytes)
                }
                self.sentBytes += credit
                self.peer.now += 80_000_000
                for ping in self.peer.frames.filter({ $0.type == Frame.Kind.ping }).dropFirst(self.acknowledgedPings) {
                    self.acknowledgedPings += 1
                    self.peer.send(Frame(type: Frame.Kind.ping, flags: 1, payload: ping.payload))
                }
                self.peer.now += delay
                self.peer.streams[0].stream?.inboundBytesConsumed()
                self.peer.read()
            }
        }
    }

    /// A budget of 4 MiB, of which one stream gets half.
    private let budget = ReceiveWindowBudget(memoryLimit: 64 << 20)

    @Test("a window grows to its share of the budget, and shrinks while memory is short", arguments: [false, true])
    func growth(isBackend: Bool) {
        let sender = Sender(isBackend: isBackend, budget: self.budget)
        for (usage, reserved) in [(0.1, 2 << 20), (0.85, 0), (0.1, 2 << 20)] {
            self.budget.update(memoryLimit: 64 << 20, room: Int((0.8 - usage) * Double(64 << 20)))
            sender.run(rounds: 4)
            #expect(sender.credit == 262_144 + reserved && self.budget.reservedBytes == reserved)
        }
        #expect(sender.peer.response(1).reset == nil && sender.peer.frames.count { $0.type == Frame.Kind.ping } == 1)
        sender.peer.session.connectionEnded()
        #expect(self.budget.reservedBytes == 0)
    }

    @Test("a slow receiver keeps the window small")
    func slowReceiver() {
        let sender = Sender(budget: self.budget)
        sender.run(rounds: 6, delay: 1_000_000_000)
        #expect(sender.credit == 262_144)
    }

    @Test("competing streams get equal shares")
    func shares() {
        var reservations = [0, 0, 0]
        for turn in 0..<60 {
            reservations[turn % 3] += self.budget.adjustReservation(reservations[turn % 3], byAmountIn: .min ... .max)
        }
        #expect(reservations.allSatisfy { abs($0 - 1 << 20) < 100 })
    }
}
