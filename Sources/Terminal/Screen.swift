import Glibc

/// The terminal while a command has it: a screen of its own, which gives back what was there before, and keys without Return.
package enum Screen {
    /// How the terminal was; nil where standard input is none.
    nonisolated(unsafe) private static var former: termios?

    package static func enter() {
        Console.write("\u{1B}[?1049h\u{1B}[?25l")
        var mode = termios()
        guard tcgetattr(STDIN_FILENO, &mode) == 0 else { return }
        former = mode
        mode.c_lflag &= ~tcflag_t(ICANON | ECHO)
        tcsetattr(STDIN_FILENO, TCSANOW, &mode)
    }

    package static func leave() {
        if var former { tcsetattr(STDIN_FILENO, TCSANOW, &former) }
        former = nil
        Console.write("\u{1B}[?25h\u{1B}[?1049l")
    }

    /// Whether somebody has pressed q since this was last asked.
    package static var isLeaveWanted: Bool {
        guard former != nil else { return false }
        var wanted = pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)
        while poll(&wanted, 1, 0) == 1, wanted.revents & Int16(POLLIN) != 0 {
            var key: UInt8 = 0
            guard read(STDIN_FILENO, &key, 1) == 1 else { return false }
            if key == UInt8(ascii: "q") || key == UInt8(ascii: "Q") { return true }
        }
        return false
    }

    /// Draws the lines that fit over those of the last time; `lines` makes them for a number of columns.
    package static func draw(_ lines: (Int) -> [ScreenLine]) {
        let (rows, columns) = size
        // One column less: clearing behind a line that fills its row would take its last character.
        let fitted = ScreenLine.fitted(lines(columns), rows: rows, columns: columns - 1)
        // From the top left, each line cleared behind its text, and all below the last; no line feed after it, which would
        // scroll a full screen.
        Console.write("\u{1B}[H" + fitted.map { $0.colored + "\u{1B}[K" }.joined(separator: "\n") + "\u{1B}[J")
    }

    private static var size: (rows: Int, columns: Int) {
        var size = winsize()
        guard ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0, size.ws_row > 0, size.ws_col > 0 else {
            return (24, 80)
        }
        return (Int(size.ws_row), Int(size.ws_col))
    }
}
