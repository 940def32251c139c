import ApusConfiguration

/// A route's condition on a query parameter: one that occurs several times is compared occurrence by occurrence.
struct QueryCondition: Sendable {
    private enum Test: Sendable {
        case exact([[UInt8]])
        case prefix([[UInt8]])
        /// `seesEscapes`: Whether the expression is also tried on the value as it was sent.
        case regex(RegularExpression, seesEscapes: Bool)
        case present(Bool)
    }

    /// The parameters that have its name, by their numbers in ``RequestPlaces``.
    private let places: [Int]
    private let test: Test

    /// Compiles a condition; `places` is given the parts of requests that it looks at.
    ///
    /// - Throws: ``RegularExpression/Failure``.
    init(_ condition: Route.NamedValue, _ places: inout PlaceBook) throws {
        self.places = Self.spellings(condition.name).map { places.parameter($0) }
        self.test =
            switch condition.value {
            case .exact(let text): .exact(Self.spellings(text))
            case .prefix(let text): .prefix(Self.spellings(text))
            case .regex(let pattern):
                .regex(try RegularExpression(pattern), seesEscapes: pattern.contains("%") || pattern.contains("\\+"))
            case .present(let wanted): .present(wanted)
            }
    }

    /// A text of the configuration as written and, where that differs, decoded: it may be written as people read it or as it
    /// stands in a URL.
    private static func spellings(_ text: String) -> [[UInt8]] {
        let written = Array(text.utf8)
        let decoded = written.withUnsafeBytes { QueryText.withDecoded($0) { Array($0) } }
        return decoded == written ? [written] : [written, decoded]
    }

    func matches(_ request: RoutedRequest) -> Bool {
        var isPresent = false
        for place in self.places {
            let parameters = request.reading.parameters(place, of: request)
            guard request.allowsLook(at: 1 + parameters.count) else { return false }
            if parameters.contains(where: { self.matches($0, request) }) { return true }
            if !parameters.isEmpty { isPresent = true }
        }
        return if case .present(let wanted) = self.test { wanted == isPresent } else { false }
    }

    private func matches(_ value: RequestReading.Parameter, _ request: RoutedRequest) -> Bool {
        switch self.test {
        case .exact(let wanted): value.withText { Self.isAny(of: wanted, $0) }
        case .prefix(let prefixes):
            value.withText { decoded in prefixes.contains { $0.isPrefix(of: decoded) } }
        case .regex(let expression, let seesEscapes):
            value.withText { expression.matches($0, inHeadOf: request) }
                || seesEscapes && expression.matches(value.written, inHeadOf: request)
        case .present(let wanted): wanted
        }
    }

    private static func isAny(of wanted: [[UInt8]], _ text: UnsafeRawBufferPointer) -> Bool {
        wanted.contains { $0.isEqual(to: text) }
    }
}
