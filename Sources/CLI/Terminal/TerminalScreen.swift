import Glibc

/// Full-screen terminal mode, with the alternate screen buffer and unbuffered key input.
package enum TerminalScreen {
    /// The terminal settings to restore, or nil if stdin is not a terminal.
    nonisolated(unsafe) private static var savedTerminalSettings: termios?

    package static func enterFullScreen() {
        Console.write("\u{1B}[?1049h\u{1B}[?25l")
        var mode = termios()
        guard tcgetattr(STDIN_FILENO, &mode) == 0 else { return }
        savedTerminalSettings = mode
        mode.c_lflag &= ~tcflag_t(ICANON | ECHO)
        tcsetattr(STDIN_FILENO, TCSANOW, &mode)
    }

    package static func leaveFullScreen() {
        if var savedTerminalSettings { tcsetattr(STDIN_FILENO, TCSANOW, &savedTerminalSettings) }
        savedTerminalSettings = nil
        Console.write("\u{1B}[?25h\u{1B}[?1049l")
    }

    /// Whether q was pressed since the last check.
    package static var isQuitRequested: Bool {
        guard savedTerminalSettings != nil else { return false }
        var wanted = pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)
        while poll(&wanted, 1, 0) == 1, wanted.revents & Int16(POLLIN) != 0 {
            var key: UInt8 = 0
            guard read(STDIN_FILENO, &key, 1) == 1 else { return false }
            if key == UInt8(ascii: "q") || key == UInt8(ascii: "Q") { return true }
        }
        return false
    }

    /// Redraws the screen with the lines that fit.
    ///
    /// `linesForWidth` receives the terminal's width.
    package static func draw(_ linesForWidth: (Int) -> [ScreenLine]) {
        let (rows, columns) = size
        // Leave the last column free, because erasing after a full row would delete its last character.
        let fitted = ScreenLine.truncatedToScreen(linesForWidth(columns), rows: rows, columns: columns - 1)
        // Move to the top left, erase after each line, and erase below the last. A final line feed would scroll a full
        // screen.
        Console.write("\u{1B}[H" + fitted.map { $0.ansiStyledText + "\u{1B}[K" }.joined(separator: "\n") + "\u{1B}[J")
    }

    private static var size: (rows: Int, columns: Int) {
        var size = winsize()
        guard ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0, size.ws_row > 0, size.ws_col > 0 else {
            return (24, 80)
        }
        return (Int(size.ws_row), Int(size.ws_col))
    }
}
