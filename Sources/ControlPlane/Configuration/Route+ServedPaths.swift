import Base
import FastCGI

// The paths that a route requests from its pool or directory, as opposed to those that it matches.

extension Route {
    /// Stands for the part of a path that the client chooses.
    private static let clientPart: String = "0~"
    private static let subpaths: String = "(?:/.*)?"

    /// A condition that accepts the results of the route's rewrite; nil if it serves no rewritten paths.
    package var rewrittenPaths: Path? {
        guard let change = self.rewrite.path, self.servesContent else { return nil }
        var parts: [Template.Part] = Template(change.replacementText).parts
        var start: String = "/"
        if case .text(let text)? = parts.first {
            start += text.trimmingPrefix("/")
            parts.removeFirst()
        }
        var patterns: [String] = parts.map(self.pattern(of:))
        if case .prefix = change { patterns.append(Self.subpaths) }
        if case .start = change { patterns.append(".*") }
        if start == "/", Self.onlyRemovesText(parts, patterns) { return .prefix("/") }
        switch patterns {
        case []: return .exact(start)
        case [".*"], ["(?:.*)"], ["(?:.*)?"]: return .startsWith(start)
        case [Self.subpaths], ["(?:/.*)"]:
            return .prefix(start.count > 1 && start.hasSuffix("/") ? String(start.dropLast()) : start)
        default:
            return .regex(
                patterns.reduce(RegexEscaper.escapedPath(start)) { regex, pattern in
                    let repeatsSlash: Bool = regex.hasSuffix("/") && Self.fixedStarts(of: pattern)[0].hasPrefix("/")
                    return regex.dropLast(repeatsSlash ? 1 : 0) + pattern
                }
            )
        }
    }

    /// Returns the route as it would serve its files from a directory further out; nil if they are not in there.
    package func rebased(on outer: String) -> Route? {
        guard let own = self.staticFiles?.directory else { return nil }
        let (names, outerNames): ([Substring], [Substring]) = (own.split(separator: "/"), outer.split(separator: "/"))
        guard names.count > outerNames.count, names.starts(with: outerNames) else { return nil }
        let inner: String = "/" + names.dropFirst(outerNames.count).joined(separator: "/")
        var route: Route = self
        route.rewrite.path =
            switch self.rewrite.path {
            case nil: .whole(inner + "${path}")
            case .prefix("/"): .prefix(inner)
            case .prefix(let text): .prefix(inner + text)
            case .start(let text): .start(inner + text)
            case .whole(let text): .whole(inner + "/" + text.trimmingPrefix("/"))
            }
        return route
    }

    /// The fixed start of the rewrite's results, and examples of them; empty without a rewrite.
    package var rewriteSamples: [String] {
        switch self.rewrite.path {
        case nil: []
        case .prefix(let text), .start(let text): Self.samples(of: [text[...], ""])
        case .whole(let template):
            Self.samples(
                of: template.split(separator: "${", omittingEmptySubsequences: false).enumerated().map { index, text in
                    index == 0 ? text : text.drop { $0 != "}" }.dropFirst()
                }
            )
        }
    }

    /// Returns the paths that the route publishes on purpose, given the fixed start of those that it matches.
    ///
    /// They include its index and fallbacks, which serve many pages and so belong to no protected route.
    package func namedPaths(matchedStart: String) -> [String] {
        let samples: [String] = self.rewrite.path == nil ? Self.samples(of: [matchedStart[...], ""]) : rewriteSamples
        let directory: String = samples[0].hasSuffix("/") ? samples[0] : samples[0] + "/"
        let indexes: [String] = self.indexFileNames + ["index.html", ScriptRule.indexFileName]
        return samples + indexes.map { directory + $0 } + self.fallbackFiles
    }

    var indexFileNames: [String] {
        (self.staticFiles?.indexFileNames ?? []) + (self.fastCGIByPool.isEmpty ? [] : [ScriptRule.indexFileName])
    }

    /// The files that the route serves for paths without a file.
    var fallbackFiles: [String] { fallbackPages + self.fastCGIByPool.values.compactMap(\.rule.fallback) }

    var fallbackPages: [String] {
        self.staticFiles?.tryPaths.filter { $0.hasPrefix("/") && !$0.contains(Files.pathVariable) } ?? []
    }

    /// Returns the first of the `fixed` texts, and all of them with examples of a client's text in between.
    private static func samples(of fixed: [Substring]) -> [String] {
        [String(fixed[0])] + [Self.clientPart, "/" + Self.clientPart].map { fixed.joined(separator: $0) }
    }

    /// Whether a template only joins captures, as `/${1}/${2}` does, the first of which has no fixed start.
    private static func onlyRemovesText(_ parts: [Template.Part], _ patterns: [String]) -> Bool {
        guard let first = patterns.first, Self.fixedStarts(of: first).contains(where: { $0 == "" || $0 == "/" }) else {
            return false
        }
        return parts.allSatisfy { if case .value(.group, _) = $0 { true } else { $0 == .text("/") } }
    }

    /// Returns the text with which each alternative of a capture starts, which is empty for `[a-z]+`.
    private static func fixedStarts(of pattern: String) -> [String] {
        let alternatives: Substring = pattern.drop(while: "(?:".contains).prefix { $0 != "(" }
        return alternatives.split(separator: "|", omittingEmptySubsequences: false).map { text in
            String(text.prefixMatch(of: compiledOnce(#/(?:[\w/~@-]|\\\.)*/#))?.output ?? "").replacing("\\", with: "")
        }
    }

    /// Returns a regex for the values of a part of the route's path template.
    private func pattern(of part: Template.Part) -> String {
        switch (part, self.match.path) {
        case (.text(let text), _), (.value(.path, _), .exact(let text)): return RegexEscaper.escapedPath(text)
        case (.value(.path, _), nil), (.value(.path, _), .prefix("/")): return Self.subpaths
        case (.value(.path, _), .prefix(let text)): return RegexEscaper.escapedPath(text) + Self.subpaths
        case (.value(.path, _), .startsWith(let text)): return RegexEscaper.escapedPath(text) + ".*"
        case (.value(.path, _), .regex(let regex)): return "(?:\(regex.trimmingPrefix("^").trimmingEndAnchor))"
        case (.value(.group(let number), _), .regex(let regex)):
            let group: RegexCaptureGroups.Group? = RegexCaptureGroups.groups(in: regex).dropFirst(number - 1).first
            return group.map { "(?:\($0.pattern))" + ($0.isOptional ? "?" : "") } ?? ""
        default: return "[^/]*"
        }
    }
}

extension Route.PathChange {
    /// The text that replaces a path, or a prefix of it.
    package var replacementText: String {
        switch self {
        case .whole(let text), .prefix(let text), .start(let text): text
        }
    }
}

extension Substring {
    fileprivate var trimmingEndAnchor: Self { self.hasSuffix("$") && !self.hasSuffix("\\$") ? self.dropLast() : self }
}
