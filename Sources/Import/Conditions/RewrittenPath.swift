import ApusConfiguration

/// A path rewrite that applies to some requests.
///
/// In the imported configuration, later conditions test the rewritten path, whereas Apus routes match the original
/// path.
struct RewrittenPath {
    /// How the path is rewritten.
    enum Kind: Equatable {
        /// Replaced with a constant path.
        case fixed(String)
        /// A prefix is replaced.
        ///
        /// Both prefixes end in a slash.
        case prefix(old: String, new: String)
        /// A rewrite that is neither a constant path nor a prefix replacement.
        case other

        /// Classifies a `rewrite.path` template.
        init(template: String) {
            if let start = template.wholeMatch(of: #/(\/[^$]*[^$\/])\$\{path\}/#)?.output.1 {
                self = .prefix(old: "/", new: start + "/")
            } else {
                self = template.contains("$") ? .other : .fixed(template)
            }
        }

        /// Combines this rewrite and the next into one.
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

    /// The condition, on the original path, under which the rewrite applies.
    var appliesWhen: ConditionExpression
    var kind: Kind
    /// The preceding rewrite, if any.
    var earlierRewrites: [Self] = []

    /// Whether a condition on the rewritten path can be translated into one on the original path.
    func canTranslate(_ expression: ConditionExpression) -> Bool {
        switch expression {
        case .condition(let condition):
            condition.subject != .path
                || earlierRewrites.allSatisfy { $0.canTranslate(expression) }
                    && condition.patterns.allSatisfy { pattern in
                        originalPathCondition(for: pattern).map { before in
                            earlierRewrites.allSatisfy { $0.canTranslate(before) }
                        }
                            ?? false
                    }
        case .not(let inner): canTranslate(inner)
        case .all(let parts), .any(let parts): parts.allSatisfy(canTranslate)
        case .constant, .secure, .port, .unknown: true
        }
    }

    /// Whether all conditions of a step can be translated.
    func canTranslate(_ step: RoutingStep) -> Bool {
        switch step {
        case .route(let when, _): canTranslate(when)
        case .group(let when, let inner): canTranslate(when) && inner.allSatisfy(canTranslate)
        }
    }

    /// Translates the expression to test the original path.
    ///
    /// Untranslatable conditions are left unchanged.
    func undoingRewrite(in expression: ConditionExpression) -> ConditionExpression {
        switch expression {
        case .condition(let condition) where condition.subject == .path && canTranslate(expression):
            let plain = ConditionExpression.condition(.path, condition.patterns)
            let original = ConditionExpression.any(condition.patterns.compactMap(originalPathCondition)).simplified(
                .init()
            )
            guard original != plain else { return undoingEarlierRewrites(expression) }
            // Most conditions do not overlap the rewritten paths, so they need no negated term.
            let isDisjoint = condition.patterns.allSatisfy(matchesNoRewrittenPath)
            let others =
                isDisjoint ? undoingEarlierRewrites(plain) : .all([.not(appliesWhen), undoingEarlierRewrites(plain)])
            let holds =
                original == .constant(false)
                ? others : .any([.all([appliesWhen, undoingEarlierRewrites(original)]), others])
            return condition.isNegated ? .not(holds) : holds
        case .not(let inner): return .not(undoingRewrite(in: inner))
        case .all(let parts): return .all(parts.map(undoingRewrite))
        case .any(let parts): return .any(parts.map(undoingRewrite))
        case .constant, .condition, .secure, .port, .unknown: return expression
        }
    }

    /// Translates all conditions of a step to test the original path.
    func undoingRewrite(in step: RoutingStep) -> RoutingStep {
        switch step {
        case .route(let when, let route): .route(undoingRewrite(in: when), route)
        case .group(let when, let inner): .group(undoingRewrite(in: when), inner.map(undoingRewrite))
        }
    }

    private func undoingEarlierRewrites(_ expression: ConditionExpression) -> ConditionExpression {
        earlierRewrites.reduce(expression) { $1.undoingRewrite(in: $0) }
    }

    /// The original paths that match the pattern after this rewrite, or nil if unknown.
    private func originalPathCondition(for pattern: Pattern) -> ConditionExpression? {
        switch kind {
        case .fixed(let path):
            return .constant(pattern.matches(path) == true)
        case .prefix(let old, let new):
            if pattern.kind == .suffix, !pattern.text.contains("/") { return .condition(.path, [pattern]) }
            guard [.exact, .prefix].contains(pattern.kind) else { return nil }
            let (text, start) = (pattern.caseFolded(pattern.text), pattern.caseFolded(new))
            if pattern.kind == .prefix, start.hasPrefix(text) { return .constant(true) }
            guard text.hasPrefix(start) else { return .constant(false) }
            var earlier = pattern
            earlier.text = old + pattern.text.dropFirst(new.count)
            return .condition(.path, [earlier])
        case .other: return nil
        }
    }

    /// Whether the pattern matches none of the paths that get rewritten.
    private func matchesNoRewrittenPath(_ pattern: Pattern) -> Bool {
        guard case .prefix(let old, _) = kind, [.exact, .prefix].contains(pattern.kind) else { return false }
        let (text, start) = (pattern.caseFolded(pattern.text), pattern.caseFolded(old))
        return !text.hasPrefix(start) && !start.hasPrefix(text)
    }
}

extension ImportedRoute {
    /// The route's path rewrite, or nil if backends receive the original path.
    var pathRewrite: RewrittenPath.Kind? {
        if let path = settings["rewrite.path"]?.text { return RewrittenPath.Kind(template: path) }
        guard let new = settings["rewrite.path_prefix"]?.text else { return nil }
        return captures.replacedPrefix.map { .prefix(old: $0.withTrailingSlash, new: new.withTrailingSlash) } ?? .other
    }

    /// Combines consecutive path rewrites, if a single rewrite can express them.
    mutating func combineRewrites(_ changes: [RewrittenPath.Kind]) {
        guard changes.count > 1 else { return }
        switch changes.dropFirst().reduce(changes[0], { $0.followed(by: $1) }) {
        case .fixed(let path):
            (settings["rewrite.path"], settings["rewrite.path_prefix"]) = (.text(path), nil)
            captures = PathCaptures()
        case .prefix(let old, let new):
            settings["rewrite.path"] = nil
            settings["rewrite.path_prefix"] = .text(MatchBuilder.withoutTrailingSlash(new))
            captures = PathCaptures(replacedPrefix: old)
        case .other: break
        }
    }
}

extension String {
    var withTrailingSlash: String { hasSuffix("/") ? self : self + "/" }
}

extension Pattern {
    /// Lowercases the string if the pattern ignores case.
    fileprivate func caseFolded(_ text: String) -> String { ignoresCase ? text.lowercased() : text }
}
