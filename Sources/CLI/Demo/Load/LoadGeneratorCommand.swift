/// A command to the load generator, sent as a line on its stdin.
enum LoadGeneratorCommand: Equatable {
    /// Send new requests to the nodes on these ports, letting in-flight requests finish.
    case ports([Int])
    /// The node at this index is about to be killed, so its lost requests are expected.
    case kill(Int)
    /// The node at this index has restarted on this port.
    case restarted(Int, port: Int)
    /// Send this many requests a second, 1 to 10,000.
    case rate(Int)
    /// Send this many requests, spread evenly over the nodes, then pause.
    ///
    /// The same seed reproduces the same request timing.
    case batch(count: Int, rate: Int, seed: Int)
    /// Send no requests until the next `rate` or `batch` command.
    case pause
    /// Start a new latency measurement window.
    case startWindow
    case end

    /// Parses one line from the load generator's stdin, or returns nil if it is malformed.
    init?(encodedLine: String) {
        let words = encodedLine.split(separator: " ")
        let numbers = words.dropFirst().compactMap { Int($0) }
        guard let word = words.first, numbers.count == words.count - 1 else { return nil }
        switch (word, numbers.count) {
        case ("ports", 1...16) where numbers.allSatisfy(Self.isValidPort): self = .ports(numbers)
        case ("kill", 1) where numbers[0] >= 0: self = .kill(numbers[0])
        case ("back", 2) where numbers[0] >= 0 && Self.isValidPort(numbers[1]):
            self = .restarted(numbers[0], port: numbers[1])
        case ("rate", 1) where Self.isValidRequestRate(numbers[0]): self = .rate(numbers[0])
        case ("batch", 3) where numbers[0] > 0 && Self.isValidRequestRate(numbers[1]):
            self = .batch(count: numbers[0], rate: numbers[1], seed: numbers[2])
        case ("pause", 0): self = .pause
        case ("window", 0): self = .startWindow
        case ("end", 0): self = .end
        default: return nil
        }
    }

    var encodedLine: String {
        switch self {
        case .ports(let ports): "ports " + ports.map { "\($0)" }.joined(separator: " ")
        case .kill(let node): "kill \(node)"
        case .restarted(let node, let port): "back \(node) \(port)"
        case .rate(let rate): "rate \(rate)"
        case .batch(let count, let rate, let seed): "batch \(count) \(rate) \(seed)"
        case .pause: "pause"
        case .startWindow: "window"
        case .end: "end"
        }
    }

    private static func isValidRequestRate(_ number: Int) -> Bool { (1...10_000).contains(number) }
    private static func isValidPort(_ number: Int) -> Bool { (1...65_535).contains(number) }
}
