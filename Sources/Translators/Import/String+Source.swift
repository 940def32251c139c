import Base

extension String {
    /// The lines, each of which is found only when it is needed.
    var lazyLines: some Sequence<Substring> {
        sequence(state: self[...]) { rest in
            guard !rest.isEmpty else { return nil }
            let line: Substring = rest.prefix { !$0.isNewline }
            rest = rest[line.endIndex...].dropFirst()
            return line
        }
    }

    /// The ends of a hostname that begin with a dot, which are the wildcards that match it without their `*`.
    var domainSuffixes: [String] { indices.filter { self[$0] == "." }.map { String(self[$0...]) } }

    /// Compares bytes, as other proxies do.
    ///
    /// This replaces the generic search by characters, which is slow in a module that is built without optimization.
    func contains(_ other: String) -> Bool { containsBytes(of: other) }
}
