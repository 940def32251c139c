import Terminal

/// The demo's full-screen terminal display.
final class DemoScreen {
    private static let redrawInterval = Duration.milliseconds(500)

    private var previousSnapshot: DemoView.Snapshot?
    private var lastDrawTime: ContinuousClock.Instant?
    private var isTerminalRestored = false

    /// Enters full-screen mode.
    init() {
        TerminalScreen.enterFullScreen()
    }

    /// Whether it is time to draw again.
    var isRedrawDue: Bool { lastDrawTime.map { .now - $0 >= Self.redrawInterval } ?? true }

    /// Redraws the screen with a new snapshot.
    func draw(_ snapshot: DemoView.Snapshot, elapsed: Duration, events: [String]) {
        TerminalScreen.draw { columns in
            DemoView(currentSnapshot: snapshot, previousSnapshot: previousSnapshot).lines(
                elapsed: elapsed,
                events: events,
                width: columns - 1
            )
        }
        // Compute rates over a full second, so that they are steady enough to read.
        if previousSnapshot.map({ snapshot.time - $0.time >= .seconds(1) }) ?? true { previousSnapshot = snapshot }
        lastDrawTime = snapshot.time
    }

    /// Restores the terminal.
    ///
    /// Further calls do nothing.
    func restoreTerminal() {
        if !isTerminalRestored { TerminalScreen.leaveFullScreen() }
        isTerminalRestored = true
    }
}
