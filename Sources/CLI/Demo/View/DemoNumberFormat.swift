enum DemoNumberFormat {
    /// Groups thousands: `12,345`.
    static func groupedDigits(_ value: Int) -> String {
        let digits = String(value.magnitude)
        var grouped = ""
        for (index, digit) in digits.enumerated() {
            if index > 0, (digits.count - index).isMultiple(of: 3) { grouped += "," }
            grouped.append(digit)
        }
        return value < 0 ? "-\(grouped)" : grouped
    }

    /// Microseconds as milliseconds with one decimal: `1.2 ms`.
    static func formatAsMilliseconds(microseconds: Int) -> String {
        let tenths = (microseconds + 50) / 100
        return "\(tenths / 10).\(tenths % 10) ms"
    }

    /// A share as a percentage with one decimal: `12.5 %`.
    static func percent(_ part: Int, of whole: Int) -> String {
        guard whole > 0 else { return "-" }
        let tenths = (part * 1_000 + whole / 2) / whole
        return "\(tenths / 10).\(tenths % 10) %"
    }

    /// A duration in whole milliseconds: `1,068 ms`.
    static func wholeMilliseconds(_ duration: Duration) -> String {
        "\(groupedDigits(Int((duration.inSeconds * 1_000).rounded()))) ms"
    }

    /// A duration in seconds with one decimal: `1.5 s`.
    static func seconds(_ duration: Duration) -> String {
        let tenths = Int((duration.inSeconds * 10).rounded())
        return "\(tenths / 10).\(tenths % 10) s"
    }

    /// Describes an outcome and how long it took.
    ///
    /// A nil duration means that it timed out.
    static func describeOutcome(elapsed: Duration?, _ outcome: String) -> String {
        elapsed.map { "\(outcome) after \(wholeMilliseconds($0))" } ?? "not \(outcome) in time"
    }
}
