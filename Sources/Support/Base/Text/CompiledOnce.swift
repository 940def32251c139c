import Synchronization

private struct CallSite: Hashable {
    let file: String
    let line: Int
    let column: Int
}

/// A `Regex` is immutable and compiles its program atomically, but is not declared `Sendable`.
private struct SharedRegex: @unchecked Sendable {
    let regex: Any
}

private let regexesByCallSite: Mutex<[CallSite: SharedRegex]> = Mutex([:])

/// Returns the same regex for each evaluation of a literal, which Swift would otherwise parse and compile again.
package func compiledOnce<Output>(
    _ literal: @autoclosure () -> Regex<Output>,
    file: String = #fileID,
    line: Int = #line,
    column: Int = #column
) -> Regex<Output> {
    let site: CallSite = CallSite(file: file, line: line, column: column)
    if let known = regexesByCallSite.withLock({ $0[site] })?.regex as? Regex<Output> { return known }
    let regex: Regex<Output> = literal()
    let shared: SharedRegex = SharedRegex(regex: regex)
    regexesByCallSite.withLock { $0[site] = shared }
    return regex
}
