import Base
import Glibc

/// Reads the parent process's commands from stdin and detects its exit.
///
/// The parent holds the write end, so EOF occurs when it closes the pipe or dies for any reason.
package enum ParentWatch {
    /// Starts a thread that calls `line` for each line, and `end` once at EOF.
    package static func start(
        line: @escaping @Sendable (String) -> Void = { _ in },
        end: @escaping @Sendable () -> Void
    ) {
        // Without the stdin reader thread, this process would outlive its parent.
        precondition(DetachedThread.start { self.listen(line, end) } == 0, "cannot start a thread")
    }

    private static func listen(_ line: (String) -> Void, _ end: () -> Void) {
        var reader = LineReader(STDIN_FILENO)
        while !reader.isAtEnd {
            for text in reader.readLines(timeout: -1) { line(text) }
        }
        end()
    }
}
