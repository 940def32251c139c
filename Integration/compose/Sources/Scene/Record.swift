package import Foundation

/// The record of a scenario: measured values, failures and events.
package final class Record: @unchecked Sendable {
    /// The scenario's name, such as `scale-out`.
    package let name: String
    /// When it began.
    package let begin = Date()
    private let waitedBefore = Pressure.waited()
    private let lock = NSLock()
    private var contents = Contents()

    /// The parts of a record.
    package struct Contents: Sendable {
        /// Measured values as text, in the order in which they were found.
        package var figures: [String] = []
        /// The failures as text.
        package var failures: [String] = []
        /// Events that plots show.
        package var marks: [Mark] = []
        /// Loads by their titles, for plots.
        package var loads: [(title: String, result: LoadResult)] = []
        /// How long it took, in seconds.
        package var seconds: Double = 0
        /// The fraction of the time in which some task waited for a CPU, if known.
        package var pressure: Double?
    }

    /// An event with its time.
    package struct Mark: Sendable {
        /// The moment.
        package var at: Date
        /// The event as text.
        package var what: String
    }

    /// An empty record.
    ///
    /// - Parameter name: The scenario's name.
    package init(name: String) { self.name = name }

    /// The contents so far.
    package var now: Contents { self.lock.withLock { self.contents } }

    /// Notes a measured value.
    ///
    /// - Parameter text: The value with its name and unit.
    package func figure(_ text: String) { self.lock.withLock { self.contents.figures.append(text) } }

    /// Records a failure.
    ///
    /// - Parameter text: The failure as text.
    package func failure(_ text: String) { self.lock.withLock { self.contents.failures.append(text) } }

    /// Records an event of now, or of another moment.
    ///
    /// - Parameters:
    ///   - what: The event as text.
    ///   - at: The moment.
    /// - Returns: The moment.
    @discardableResult
    package func mark(_ what: String, at: Date = Date()) -> Date {
        self.lock.withLock { self.contents.marks.append(Mark(at: at, what: what)) }
        return at
    }

    /// Keeps a load for the report's plots.
    ///
    /// - Parameters:
    ///   - title: The title.
    ///   - result: What became of its requests.
    package func plot(_ title: String, _ result: LoadResult) {
        self.lock.withLock { self.contents.loads.append((title, result)) }
    }

    /// Ends the record.
    package func end() {
        let seconds = Date().timeIntervalSince(self.begin)
        let pressure = self.waitedBefore.flatMap { before in Pressure.waited().map { ($0 - before) / max(1, seconds) } }
        self.lock.withLock {
            self.contents.seconds = seconds
            self.contents.pressure = pressure
        }
    }

    /// A summary line: `ok` or `FAILED`, the name, the failures and the measurements.
    package var line: String {
        let contents = self.now
        let verdict = contents.failures.isEmpty ? "ok     " : "FAILED "
        var words = contents.failures + contents.figures
        if let pressure = contents.pressure {
            words.append("processors were waited for \(Int(pressure * 100)) % of the time")
        }
        return verdict + " \(name) (\(Int(contents.seconds.rounded())) s): " + words.joined(separator: "; ")
    }
}
