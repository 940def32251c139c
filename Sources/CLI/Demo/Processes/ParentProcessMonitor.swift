import Base
import Glibc

/// Reads the parent process's commands from stdin and detects its exit.
///
/// The parent holds the write end, so EOF occurs when it closes the pipe or dies for any reason.
package enum ParentProcessMonitor {
    /// Starts a thread that calls `onLine` for each line, and `onEOF` once at EOF.
    package static func start(
        onLine: @escaping @Sendable (String) -> Void = { _ in },
        onEOF: @escaping @Sendable () -> Void
    ) {
        // Without the stdin reader thread, this process would outlive its parent.
        precondition(DetachedThread.start { self.readStandardInput(onLine, onEOF) } == 0, "cannot start a thread")
    }

    private static func readStandardInput(_ onLine: (String) -> Void, _ onEOF: () -> Void) {
        var reader = LineReader(STDIN_FILENO)
        while !reader.isAtEnd {
            for text in reader.readLines(timeoutMilliseconds: -1) { onLine(text) }
        }
        onEOF()
    }
}
