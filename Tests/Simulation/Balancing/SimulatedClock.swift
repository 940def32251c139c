/// Runs closures in the order of virtual time, in seconds.
final class SimulatedClock {
    private(set) var now = 0.0
    private var events = BalancingEventQueue()
    private var actions: [Int: () -> Void] = [:]
    private var actionCount = 0

    func after(_ delay: Double, _ action: @escaping () -> Void) {
        actionCount += 1
        actions[actionCount] = action
        events.add(.packet, at: now + delay, subject: actionCount)
    }

    func run(for seconds: Double) {
        var isOver = false
        after(seconds) { isOver = true }
        while !isOver, let event = events.next() {
            now = event.time
            actions.removeValue(forKey: Int(event.subject))?()
        }
    }

    /// Releases the pending closures, which usually retain the simulation.
    func stop() { actions = [:] }
}
