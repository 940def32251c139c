import ApusConfiguration

/// A path that a rule has set for some requests: later conditions look at it, where routes look at the one that was asked.
struct MovedPath {
    /// What the rule has made of the path.
    enum Kind: Equatable {
        /// The same path for all these requests.
        case fixed(String)
        /// Another beginning; both end in a slash.
        case prefix(old: String, new: String)
        /// Anything else.
        case other

        /// What a value of `rewrite.path` makes of it.
        init(template: String) {
            if let start = template.wholeMatch(of: #/(\/[^$]*[^$\/])\$\{path\}/#)?.output.1 {
                self = .prefix(old: "/", new: start + "/")
            } else {
                self = template.contains("$") ? .other : .fixed(template)
            }
        }

        /// The one change for requests that get this one and then another.
        func followed(by next: Self) -> Self {
            switch (self, next) {
            case (_, .fixed): next
            case (.fixed(let path), .prefix(let old, let new)): .fixed(new + path.dropFirst(old.count))
            case (.prefix(let first, let between), .prefix(let old, let new)):
                .prefix(old: first + old.dropFirst(between.count), new: new + between.dropFirst(old.count))
            default: .other
            }
        }
    }

    /// The requests that have it, by the path that was asked.
    var when: Expression
    var kind: Kind
    /// The change that an earlier rule has made, if there is one.
    var earlier: [Self] = []

    /// Whether a condition on the new path can be written as one on the path that was asked.
    func canFollow(_ expression: Expression) -> Bool {
        switch expression {
        case .condition(let condition):
            condition.subject != .path
                || earlier.allSatisfy { $0.canFollow(expression) }
                    && condition.patterns.allSatisfy { pattern in
                        asked(for: pattern).map { before in earlier.allSatisfy { $0.canFollow(before) } } ?? false
                    }
        case .not(let inner): canFollow(inner)
        case .all(let parts), .any(let parts): parts.allSatisfy(canFollow)
        case .constant, .secure, .port, .unknown: true
        }
    }

    /// The same for all conditions of a step.
    func canFollow(_ step: Step) -> Bool {
        switch step {
        case .route(let when, _): canFollow(when)
        case .group(let when, let inner): canFollow(when) && inner.allSatisfy(canFollow)
        }
    }

    /// The expression as one on the path that was asked; conditions that cannot be followed stay as they are.
    func seen(in expression: Expression) -> Expression {
        switch expression {
        case .condition(let condition) where condition.subject == .path && canFollow(expression):
            let plain = Expression.condition(.path, condition.patterns)
            let asked = Expression.any(condition.patterns.compactMap(asked)).resolved(.init())
            guard asked != plain else { return seenEarlier(expression) }
            // Most conditions are for other paths than those that are moved, and need no opposite then.
            let isApart = condition.patterns.allSatisfy(isApart)
            let others = isApart ? seenEarlier(plain) : .all([.not(when), seenEarlier(plain)])
            let holds = asked == .constant(false) ? others : .any([.all([when, seenEarlier(asked)]), others])
            return condition.isNegated ? .not(holds) : holds
        case .not(let inner): return .not(seen(in: inner))
        case .all(let parts): return .all(parts.map(seen))
        case .any(let parts): return .any(parts.map(seen))
        case .constant, .condition, .secure, .port, .unknown: return expression
        }
    }

    /// The same for all conditions of a step.
    func seen(in step: Step) -> Step {
        switch step {
        case .route(let when, let route): .route(seen(in: when), route)
        case .group(let when, let inner): .group(seen(in: when), inner.map(seen))
        }
    }

    private func seenEarlier(_ expression: Expression) -> Expression { earlier.reduce(expression) { $1.seen(in: $0) } }

    /// The paths before this change where the new one matches a pattern; nil where that is not known.
    private func asked(for pattern: Pattern) -> Expression? {
        switch kind {
        case .fixed(let path):
            return .constant(pattern.matches(path) == true)
        case .prefix(let old, let new):
            if pattern.kind == .suffix, !pattern.text.contains("/") { return .condition(.path, [pattern]) }
            guard [.exact, .prefix].contains(pattern.kind) else { return nil }
            let (text, start) = (pattern.folded(pattern.text), pattern.folded(new))
            if pattern.kind == .prefix, start.hasPrefix(text) { return .constant(true) }
            guard text.hasPrefix(start) else { return .constant(false) }
            var earlier = pattern
            earlier.text = old + pattern.text.dropFirst(new.count)
            return .condition(.path, [earlier])
        case .other: return nil
        }
    }

    /// Whether a pattern matches no path that is moved.
    private func isApart(_ pattern: Pattern) -> Bool {
        guard case .prefix(let old, _) = kind, [.exact, .prefix].contains(pattern.kind) else { return false }
        let (text, start) = (pattern.folded(pattern.text), pattern.folded(old))
        return !text.hasPrefix(start) && !start.hasPrefix(text)
    }
}

extension WrittenRoute {
    /// What it makes of the path for backends; nil where they get the one that was asked.
    var newPath: MovedPath.Kind? {
        if let path = settings["rewrite.path"]?.text { return MovedPath.Kind(template: path) }
        guard let new = settings["rewrite.path_prefix"]?.text else { return nil }
        return meaning.prefix.map { .prefix(old: $0.asFolder, new: new.asFolder) } ?? .other
    }

    /// Gives backends the path that several changes make, one after the other, where one rewrite can say that.
    mutating func join(_ changes: [MovedPath.Kind]) {
        guard changes.count > 1 else { return }
        switch changes.dropFirst().reduce(changes[0], { $0.followed(by: $1) }) {
        case .fixed(let path):
            (settings["rewrite.path"], settings["rewrite.path_prefix"]) = (.text(path), nil)
            meaning = PathMeaning()
        case .prefix(let old, let new):
            settings["rewrite.path"] = nil
            settings["rewrite.path_prefix"] = .text(Matcher.withoutFinalSlash(new))
            meaning = PathMeaning(prefix: old)
        case .other: break
        }
    }
}

extension String {
    /// The path with a slash at its end.
    var asFolder: String { hasSuffix("/") ? self : self + "/" }
}

extension Pattern {
    /// A text in lower case where the pattern ignores case.
    fileprivate func folded(_ text: String) -> String { ignoresCase ? text.lowercased() : text }
}
