import ArgumentParser
import Control
import Glibc
import Statistics
import Terminal

/// `apus top`: shows live cluster statistics in the terminal.
struct TopCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "top",
        abstract: "Show live cluster statistics.",
        discussion: """
            Refreshes every second until q or Ctrl-C. Without a terminal, prints plain text snapshots. apus dashboard \
            shows the same and more in a browser.
            """
    )

    private static let refreshInterval = Duration.seconds(1)

    @OptionGroup var pool: PoolArgument

    @OptionGroup var admin: AdminAddressOption

    @Option(help: "Exit after this many seconds.")
    var seconds: Int?

    @Flag(help: "Print one plain text snapshot and exit.")
    var once = false

    func validate() throws {
        if let seconds, !(1...86_400).contains(seconds) {
            throw ValidationError("--seconds must be 1 to 86400, got \(seconds)")
        }
        if once, seconds != nil { throw ValidationError("--once and --seconds are mutually exclusive") }
    }

    func run() throws {
        var source = TopCommandDataSource(includesTopTraffic: pool.name == nil)
        // The first request must succeed, or there is nothing to show.
        let first = try admin.withClient { try source.fetchOverview($0) }
        _ = try pool.select(from: first.report.pools)
        if once || !Console.isTerminal {
            try printSnapshots(startingWith: first, from: source)
        } else {
            InterruptSignal.install()
            TerminalScreen.enterFullScreen()
            defer { TerminalScreen.leaveFullScreen() }
            try runLiveView(startingWith: first, from: source)
        }
    }

    /// Prints a plain text snapshot every second.
    private func printSnapshots(startingWith overview: ClusterOverview, from source: TopCommandDataSource) throws {
        var (now, source) = (overview, source)
        let end = seconds.map { ContinuousClock.now + .seconds($0) }
        while true {
            for line in TopCommandView(now, pool: pool.name, topTraffic: source.topTraffic).lines {
                Console.print(line.text)
            }
            guard !once, end.map({ .now < $0 }) ?? true else { return }
            _ = Self.sleepUnlessInterrupted(until: .now + Self.refreshInterval)
            Console.print("")
            now = try admin.withClient { try source.fetchOverview($0) }
        }
    }

    /// Redraws the screen every second, and keeps going while the node is unreachable.
    private func runLiveView(startingWith initialOverview: ClusterOverview, from source: TopCommandDataSource) throws {
        let client = try admin.client(timeout: .seconds(2))
        let end = seconds.map { ContinuousClock.now + .seconds($0) }
        var (now, source) = (initialOverview, source)
        var failure: AdminClientError?
        while end.map({ .now < $0 }) ?? true {
            let trouble = failure.map { [ScreenLine(text: "\($0)", style: .alarm)] } ?? []
            TerminalScreen.draw {
                trouble + TopCommandView(now, pool: pool.name, topTraffic: source.topTraffic, terminalWidth: $0).lines
            }
            guard
                Self.sleepUnlessInterrupted(until: min(.now + Self.refreshInterval, end ?? .now + Self.refreshInterval))
            else {
                return
            }
            do throws(AdminClientError) {
                now = try source.fetchOverview(client)
                failure = nil
            } catch {
                failure = error
            }
        }
    }

    /// Sleeps in short steps so that a signal or key press interrupts promptly.
    ///
    /// Returns false if interrupted.
    private static func sleepUnlessInterrupted(until deadline: ContinuousClock.Instant) -> Bool {
        while !InterruptSignal.isRequested, !TerminalScreen.isQuitRequested {
            let rest = deadline - .now
            guard rest > .zero else { return true }
            usleep(UInt32(min(rest / .microseconds(1), 50_000)) + 1)
        }
        return false
    }
}
