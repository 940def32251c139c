/// Polls until a condition is true.
///
/// - Parameters:
///   - what: A description of the condition, for the error message.
///   - limit: The timeout.
///   - pause: The polling interval.
///   - condition: The condition; throwing counts as false.
/// - Returns: The elapsed time.
/// - Throws: ``SceneError`` on timeout, with the last error.
@discardableResult
package func eventually(
    _ what: String,
    within limit: Duration,
    every pause: Duration = .milliseconds(20),
    _ condition: @Sendable () async throws -> Bool
) async throws -> Duration {
    let begin = ContinuousClock.now
    var last = ""
    while true {
        do {
            if try await condition() { return .now - begin }
        } catch {
            last = " (\(error))"
        }
        guard .now - begin < limit else { throw SceneError("not within \(limit): \(what)\(last)") }
        try await Task.sleep(for: pause)
    }
}

extension ContinuousClock.Instant {
    fileprivate static func - (end: Self, begin: Self) -> Duration { begin.duration(to: end) }
}

/// Calls a closure with every element at the same time.
///
/// - Parameters:
///   - elements: The elements.
///   - body: The closure.
/// - Returns: The results in the order of the elements.
/// - Throws: The first error.
@discardableResult
package func together<Element: Sendable, Value: Sendable>(
    _ elements: [Element],
    _ body: @escaping @Sendable (Element) async throws -> Value
) async throws -> [Value] {
    try await withThrowingTaskGroup(of: (Int, Value).self) { group in
        for (index, element) in elements.enumerated() {
            group.addTask { (index, try await body(element)) }
        }
        var values: [Int: Value] = [:]
        for try await (index, value) in group { values[index] = value }
        return elements.indices.compactMap { values[$0] }
    }
}
