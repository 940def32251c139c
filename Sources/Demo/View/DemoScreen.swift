import Terminal

/// The demo's full-screen terminal display.
final class DemoScreen {
    private static let interval = Duration.milliseconds(500)

    private var before: DemoView.Snapshot?
    private var last: ContinuousClock.Instant?
    private var isLeft = false

    /// Enters full-screen mode.
    init() {
        Screen.enter()
    }

    /// Whether it is time to draw again.
    var isDue: Bool { last.map { .now - $0 >= Self.interval } ?? true }

    /// Redraws the screen with a new snapshot.
    func draw(_ now: DemoView.Snapshot, elapsed: Duration, story: [String]) {
        Screen.draw { _ in DemoView(now: now, before: before).lines(elapsed: elapsed, story: story) }
        // Compute rates over a full second, so that they are steady enough to read.
        if before.map({ now.time - $0.time >= .seconds(1) }) ?? true { before = now }
        last = now.time
    }

    /// Restores the terminal.
    ///
    /// Further calls do nothing.
    func leave() {
        if !isLeft { Screen.leave() }
        isLeft = true
    }
}
