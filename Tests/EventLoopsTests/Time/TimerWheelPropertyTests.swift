import Balancing
import Base
import NIOEmbedded
import TestSupport
import TestTraits
import Testing

@testable import EventLoops

/// Compares the timer wheel with a naive model that scans an array of deadlines.
@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct TimerWheelPropertyTests {
    private final class Entry: TimerWheelEntry {
        var onReached: ((UInt64) -> Void)?
        override func deadlineReached(now: UInt64) { self.onReached?(now) }
    }

    @Test(arguments: 0..<40)
    func the_wheel_does_what_a_list_of_deadlines_does(seed: Int) {
        var random = FastRandomGenerator(seed: UInt64(seed))
        let run = Run(now: UInt64(random.nextIntBelow(1 << 40)))
        for _ in 0..<4_000 { run.step(&random) }
        run.finish()
        #expect(run.errors == [])
    }

    /// One random sequence of operations.
    private final class Run {
        static let tick = TimerWheel.tickNanoseconds

        let wheel: TimerWheel
        let entries = (0..<24).map { _ in Entry() }
        /// The model's deadline for each entry.
        var deadlines: [UInt64?]
        var now: UInt64
        var errors: [String] = []
        /// What a callback does, drawn before time advances.
        var reaction: (Int) -> Void = { _ in }

        init(now: UInt64) {
            self.now = now
            self.wheel = TimerWheel(eventLoop: EmbeddedEventLoop(), now: now)
            self.deadlines = self.entries.map { _ in nil }
            for (index, entry) in self.entries.enumerated() {
                entry.onReached = { [unowned self] in self.reached(index, $0) }
            }
        }

        func step(_ random: inout FastRandomGenerator) {
            let index = random.nextIntBelow(self.entries.count)
            switch random.nextIntBelow(10) {
            case 0...4:
                self.set(index, after: Self.delay(&random))
            case 5:
                self.deadlines[index] = nil
                self.wheel.clearDeadline(self.entries[index])
            case 6:
                self.deadlines[index] = nil
                self.wheel.remove(self.entries[index])
            default:
                self.drawReaction(&random)
                // Usually a short step, and sometimes more than a full revolution.
                self.advance(by: random.chance(95) ? UInt64(random.nextIntBelow(30_000_000)) : Self.delay(&random))
            }
        }

        func finish() {
            self.reaction = { _ in }
            for _ in 0..<8_000 { self.advance(by: Self.tick) }
            if self.deadlines.contains(where: { $0 != nil }) { self.errors.append("something was never reached") }
            for entry in self.entries { self.wheel.remove(entry) }
        }

        private static func delay(_ random: inout FastRandomGenerator) -> UInt64 {
            switch random.nextIntBelow(4) {
            case 0: UInt64(random.nextIntBelow(20_000_000))
            case 1: UInt64(random.nextIntBelow(1_000)) * Self.tick
            case 2: TimerWheel.slotCount * Self.tick - 30_000_000 + UInt64(random.nextIntBelow(60_000_000))
            default: UInt64(random.nextIntBelow(60_000_000_000))
            }
        }

        private func set(_ index: Int, after delay: UInt64) {
            self.deadlines[index] = self.now + delay
            self.wheel.setDeadline(self.entries[index], now: self.now, after: delay)
        }

        private func drawReaction(_ random: inout FastRandomGenerator) {
            let other = random.nextIntBelow(self.entries.count)
            let delay = Self.delay(&random)
            switch random.nextIntBelow(5) {
            case 0: self.reaction = { [unowned self] in self.set($0, after: delay) }
            case 1: self.reaction = { [unowned self] _ in self.set(other, after: delay) }
            case 2:
                self.reaction = { [unowned self] _ in
                    self.deadlines[other] = nil
                    self.wheel.remove(self.entries[other])
                }
            case 3:
                self.reaction = { [unowned self] _ in
                    self.deadlines[other] = nil
                    self.wheel.clearDeadline(self.entries[other])
                }
            default: self.reaction = { _ in }
            }
        }

        private func advance(by time: UInt64) {
            self.now += time
            self.wheel.advance(now: self.now)
            for (index, deadline) in self.deadlines.enumerated() {
                // No pending deadline may be two ticks overdue.
                if let deadline, self.now >= deadline + 2 * Self.tick {
                    self.errors.append("\(index) is late: \(self.now - deadline)")
                    self.deadlines[index] = nil
                }
            }
        }

        private func reached(_ index: Int, _ now: UInt64) {
            guard let deadline = self.deadlines[index] else {
                self.errors.append("\(index) was reached without a deadline")
                return
            }
            if now < deadline { self.errors.append("\(index) was reached too early: \(deadline - now)") }
            self.deadlines[index] = nil
            self.reaction(index)
        }
    }
}
