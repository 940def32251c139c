import ApusConfiguration

/// How a directive of another program is carried over.
///
/// ``NginxTable``, ``HAProxyTable`` and ``EnvoyTable`` have one for each directive. When Apus gets a new feature, its directives
/// move from `missing` or `refused` to `key`.
enum Rule: Sendable {
    /// A key of Apus gets its value.
    case key(Owner, String, Conversion)
    /// It is read by code of its own, as `server` and `proxy_pass` are.
    case structure
    /// It makes no difference to clients and backends; the text says why.
    case unneeded(String)
    /// It is carried over, or done by Apus anyway, with a difference.
    case changed(String)
    /// It is not carried over; what to do instead.
    case missing(String)
    /// Requests that depend on it are answered 501; what to do instead.
    case unserved(String)
    /// It restricts access in a way that cannot be carried over, so all requests that it is for are refused; what to do instead.
    case refused(String)
    /// It depends on the words behind the directive's name.
    case by(@Sendable ([String]) -> Rule)

    /// The rule for these words.
    func chosen(for words: [String]) -> Self { if case .by(let choose) = self { choose(words) } else { self } }

    /// One rule where the first word is among these, and another for all else.
    static func with(_ words: Set<String>, _ rule: Self, else other: Self) -> Self {
        .by { $0.first.map(words.contains) ?? false ? rule : other }
    }

    /// The remark on a directive; nil for one that is carried over.
    ///
    /// `rule`: Nil where none is known. `words`: Those behind its name.
    static func remark(_ rule: Self?, _ directive: String, _ words: [String], at place: Place) -> Remark? {
        switch rule {
        case .structure, .key: nil
        case .by(let choose): remark(choose(words), directive, words, at: place)
        case .changed(let advice): Remark(kind: .changed, place: place, directive: directive, advice: advice)
        case .unneeded(let why): Remark(kind: .unneeded, place: place, directive: directive, advice: why)
        case .missing(let advice): Remark(kind: .missing, place: place, directive: directive, advice: advice)
        case .unserved(let advice): Remark(kind: .unserved, place: place, directive: directive, advice: advice)
        case .refused(let advice): Remark(kind: .refused, place: place, directive: directive, advice: advice)
        case nil: Remark(kind: .missing, place: place, directive: directive, advice: "has no counterpart that is known")
        }
    }

    /// The section that has the key.
    enum Owner {
        case site, listener, pool, route
    }
}

/// Makes a value for Apus from a directive's words; nil when there is none.
struct Conversion: Sendable {
    let value: @Sendable ([String]) -> Setting?

    /// How often a request is tried at most.
    static let attemptMax = 5
    /// What is said where another program tries more often.
    static let attemptAdvice = "a request is tried \(attemptMax) times at most, the first one included"
    /// What is said of HTTP/3, which needs a port for UDP that the package does not hold by itself.
    static let http3Advice = "clients speak HTTP/2 until you write http3: true for the listener"

    /// The first word as it is.
    static let text = Self { $0.first.map { .text($0) } }
    static let number = Self { $0.first.flatMap(Int.init).map { .text("\($0)") } }
    /// A time, in seconds unless it has a unit, as nginx reads it.
    static let seconds = Self {
        ForeignQuantity.duration($0.joined(separator: " "), unit: 1_000).flatMap(ForeignQuantity.written)
    }
    /// A time, in milliseconds unless it has a unit, as HAProxy reads it.
    static let milliseconds = Self { ForeignQuantity.milliseconds($0.first ?? "").flatMap(ForeignQuantity.written) }
    /// A size; 0 means no limit.
    static let size = Self { words in
        ForeignQuantity.size(words.first ?? "").map {
            $0 == 0 ? "unlimited" : .text(ForeignQuantity.written(bytes: $0))
        }
    }

    /// The same value, whatever the words are.
    static func always(_ setting: Setting) -> Self { Self { _ in setting } }
}

/// Translates times and sizes.
enum ForeignQuantity {
    /// Milliseconds of a time such as `90`, `1h 30m`, `250ms` or `0.25s`; `unit`: the milliseconds of a number without a unit.
    static func duration(_ text: String, unit: Double) -> Int? {
        let units = [
            "us": 0.001, "ms": 1, "s": 1_000, "m": 60_000, "h": 3_600_000, "d": 86_400_000, "w": 604_800_000,
            "M": 2_592_000_000, "y": 31_536_000_000, "": unit,
        ]
        var rest = text.filter { !$0.isWhitespace }[...]
        guard !rest.isEmpty else { return nil }
        var sum = 0.0
        while !rest.isEmpty {
            let digits = rest.prefix { $0.isNumber || $0 == "." }
            let name = rest[digits.endIndex...].prefix(while: \.isLetter)
            guard let number = Double(digits), let unit = units[String(name)] else { return nil }
            sum += number * unit
            rest = rest[name.endIndex...]
        }
        return sum < 1e12 ? Int(sum.rounded(.up)) : nil
    }

    /// Milliseconds of a time as HAProxy reads it: `15min` is `15m`.
    static func milliseconds(_ text: String) -> Int? {
        let unit = text.prefixMatch(of: #/\d+(?:us|ms|[smhd])/#).map { String($0.output) }
        return duration(unit ?? text, unit: 1)
    }

    /// A time within the range that Apus accepts for timeouts; nil for 0.
    static func written(_ milliseconds: Int) -> Setting? {
        let time = min(milliseconds, 86_400_000)
        guard time > 0 else { return nil }
        if time.isMultiple(of: 3_600_000) { return "\(time / 3_600_000)h" }
        if time > 120_000, time.isMultiple(of: 60_000) { return "\(time / 60_000)m" }
        return time.isMultiple(of: 1_000) ? "\(time / 1_000)s" : "\(time)ms"
    }

    /// A time of any length, in the largest unit that gives a whole number.
    static func long(_ seconds: Int) -> String {
        for (unit, name) in [(86_400, "d"), (3_600, "h"), (60, "m")] where seconds > 0 && seconds.isMultiple(of: unit) {
            return "\(seconds / unit)\(name)"
        }
        return "\(seconds)s"
    }

    /// Bytes of a size such as `10m`, `512k` or `1048576`.
    static func size(_ text: String) -> Int? {
        let digits = text.prefix(while: \.isNumber)
        let units = ["": 1, "k": 1 << 10, "m": 1 << 20, "g": 1 << 30]
        guard let number = Int(digits), number < 1 << 30, let unit = units[text.dropFirst(digits.count).lowercased()]
        else { return nil }
        return number * unit
    }

    /// A size in the largest unit that gives a whole number.
    static func written(bytes: Int) -> String {
        let units = ["B", "KiB", "MiB", "GiB"]
        var (size, unit) = (bytes, 0)
        while size > 0, size.isMultiple(of: 1 << 10), unit < units.count - 1 {
            size >>= 10
            unit += 1
        }
        return "\(size)\(units[unit])"
    }
}
