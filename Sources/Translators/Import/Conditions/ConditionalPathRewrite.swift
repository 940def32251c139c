import Base
import ConfigurationReader

/// A conditional path rewrite in the source configuration.
///
/// The source proxy tests later conditions against the rewritten path, whereas Apus routes match the original path.
struct ConditionalPathRewrite {
    /// How the path is rewritten.
    enum Kind: Equatable {
        /// The whole request path is replaced with a constant.
        case fixed(String)
        /// A prefix is replaced.
        ///
        /// Both prefixes end in a slash.
        case prefix(old: String, new: String)
        /// A rewrite that is neither a constant path nor a prefix replacement.
        case other

        /// Classifies a `rewrite.path` template.
        init(template: String) {
            if let start = template.wholeMatch(of: compiledOnce(#/(\/[^$]*[^$\/])\$\{path\}/#))?.output.1 {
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
    /// The path rewrite that is applied before this one, if any.
    ///
    /// It is an array because a struct cannot contain an optional of its own type.
    var earlierRewrites: [Self] = []

    /// Whether a condition on the rewritten path can be translated into one on the original path.
    func canUndoRewrite(in expression: ConditionExpression) -> Bool {
        switch expression {
        case .condition(let condition):
            condition.subject != .path
                || earlierRewrites.allSatisfy { $0.canUndoRewrite(in: expression) }
                    && condition.patterns.allSatisfy { pattern in
                        originalPathCondition(for: pattern).map { before in
                            earlierRewrites.allSatisfy { $0.canUndoRewrite(in: before) }
                        }
                            ?? false
                    }
        case .not(let inner): canUndoRewrite(in: inner)
        case .all(let parts), .any(let parts): parts.allSatisfy(canUndoRewrite)
        case .constant, .secure, .port, .unknown: true
        }
    }

    /// Whether all conditions of a routing step can be translated to test the original path.
    func canUndoRewrite(in step: RoutingTreeNode) -> Bool {
        switch step {
        case .route(let when, _): canUndoRewrite(in: when)
        case .group(let when, let inner): canUndoRewrite(in: when) && inner.allSatisfy(canUndoRewrite)
        }
    }

    /// Translates the expression to test the original path.
    ///
    /// Untranslatable conditions are left unchanged.
    func undoingRewrite(in expression: ConditionExpression) -> ConditionExpression {
        switch expression {
        case .condition(let condition) where condition.subject == .path && canUndoRewrite(in: expression):
            let plain = ConditionExpression.condition(.path, condition.patterns)
            let original = ConditionExpression.any(condition.patterns.compactMap(originalPathCondition)).simplified(
                for: .init()
            )
            guard original != plain else { return undoingEarlierRewrites(expression) }
            // If the condition matches none of the paths that the rewrite applies to, it needs no extra term to exclude those requests.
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
    func undoingRewrite(in step: RoutingTreeNode) -> RoutingTreeNode {
        switch step {
        case .route(let when, let route): .route(undoingRewrite(in: when), route)
        case .group(let when, let inner): .group(undoingRewrite(in: when), inner.map(undoingRewrite))
        }
    }

    private func undoingEarlierRewrites(_ expression: ConditionExpression) -> ConditionExpression {
        earlierRewrites.reduce(expression) { $1.undoingRewrite(in: $0) }
    }

    /// The original paths that match the pattern after this rewrite, or nil if unknown.
    private func originalPathCondition(for pattern: StringMatchPattern) -> ConditionExpression? {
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
    private func matchesNoRewrittenPath(_ pattern: StringMatchPattern) -> Bool {
        guard case .prefix(let old, _) = kind, [.exact, .prefix].contains(pattern.kind) else { return false }
        let (text, start) = (pattern.caseFolded(pattern.text), pattern.caseFolded(old))
        return !text.hasPrefix(start) && !start.hasPrefix(text)
    }
}

extension ImportedRoute {
    /// The route's path rewrite, or nil if backends receive the original path.
    var pathRewrite: ConditionalPathRewrite.Kind? {
        if let path = settings["rewrite.path"]?.text { return ConditionalPathRewrite.Kind(template: path) }
        guard let new = settings["rewrite.path_prefix"]?.text else { return nil }
        return pathCaptures.replacedPrefix.map { .prefix(old: $0.withTrailingSlash, new: new.withTrailingSlash) }
            ?? .other
    }

    /// Combines consecutive path rewrites, if a single rewrite can express them.
    mutating func combineRewrites(_ changes: [ConditionalPathRewrite.Kind]) {
        guard changes.count > 1 else { return }
        switch changes.dropFirst().reduce(changes[0], { $0.followed(by: $1) }) {
        case .fixed(let path):
            (settings["rewrite.path"], settings["rewrite.path_prefix"]) = (.text(path), nil)
            pathCaptures = RewritePathRegexAndPrefix()
        case .prefix(let old, let new):
            settings["rewrite.path"] = nil
            settings["rewrite.path_prefix"] = .text(RouteMatchBuilder.withoutTrailingSlash(new))
            pathCaptures = RewritePathRegexAndPrefix(replacedPrefix: old)
        case .other: break
        }
    }
}

extension String {
    var withTrailingSlash: String { hasSuffix("/") ? self : self + "/" }
}

extension StringMatchPattern {
    /// Lowercases `text` if this pattern is case-insensitive.
    fileprivate func caseFolded(_ text: String) -> String { ignoresCase ? text.lowercased() : text }
}
