import Terminal

/// The demo's full-screen terminal display.
final class DemoScreen {
    private static let interval = Duration.milliseconds(500)

    private var previous: DemoView.Snapshot?
    private var lastDrawTime: ContinuousClock.Instant?
    private var isTerminalRestored = false

    /// Enters full-screen mode.
    init() {
        Screen.enterFullScreen()
    }

    /// Whether it is time to draw again.
    var isRedrawDue: Bool { lastDrawTime.map { .now - $0 >= Self.interval } ?? true }

    /// Redraws the screen with a new snapshot.
    func draw(_ now: DemoView.Snapshot, elapsed: Duration, events: [String]) {
        Screen.draw { _ in DemoView(current: now, previous: previous).lines(elapsed: elapsed, events: events) }
        // Compute rates over a full second, so that they are steady enough to read.
        if previous.map({ now.time - $0.time >= .seconds(1) }) ?? true { previous = now }
        lastDrawTime = now.time
    }

    /// Restores the terminal.
    ///
    /// Further calls do nothing.
    func restoreTerminal() {
        if !isTerminalRestored { Screen.leaveFullScreen() }
        isTerminalRestored = true
    }
}
