import ApusConfiguration
import Base
import ConfigurationReader

/// The path regex and path prefix that an imported route's rewrite or redirect refers to.
///
/// They are stored separately because the route's final `match` may combine them with other conditions.
struct RewritePathRegexAndPrefix: Equatable {
    /// The path regex whose capture groups the route references as `${1}`, `${2}` and so on, if any.
    var captureRegex: String?
    /// The request path prefix that `rewrite.path_prefix` or `redirect.path_prefix` replaces, if any.
    var replacedPrefix: String?
    /// Like ``replacedPrefix``, which takes precedence, but the prefix may end within a segment.
    var replacedStart: String?
}

extension ImportedRoute {
    /// Keeps regex capture references and prefix rewrites correct when the route's `match` is narrower than the
    /// imported directive's pattern.
    mutating func preserveRegexCaptures() {
        let groups = pathCaptures.captureRegex != nil && referencesCaptureGroups ? pathCaptures.captureRegex : nil
        if let prefix = pathCaptures.replacedPrefix {
            // A prefix rewrite may need a capture group for the rest of the path. That group is numbered after those of
            // the directive's own regex, which comes first in the combined path regex.
            let number = groups.map { RegexCaptureGroups.count(in: $0) + 1 } ?? 1
            for path in [["rewrite"], ["redirect"]] {
                preservePrefixRewrite(of: prefix, at: path, asCaptureGroup: number)
            }
        } else if let start = pathCaptures.replacedStart {
            preserveRewrite(
                ofStart: start,
                asCaptureGroup: RegexCaptureGroups.count(in: groups ?? "") + 1,
                needsRegex: groups != nil
            )
        }
        guard let groups else { return }
        switch match.path {
        case .regex(groups): break
        case .any: match.path = .regex(groups)
        case .exact(let path): match.path = .regex("(?=(?:\(groups))$)\(RegexEscaper.escapedPath(path))")
        case .prefix(let prefix):
            match.path = .regex("(?=(?:\(groups))$)\(RegexEscaper.escapedPath(prefix))(?:/.*)?")
        case .startsWith(let start):
            match.path = .regex("(?=(?:\(groups))$)\(RegexEscaper.escapedPath(start)).*")
        case .regex(let other): match.path = .regex("(?=(?:\(groups))$)(?:\(other))")
        }
    }

    /// Replaces a path prefix, appending the rest of the path verbatim.
    mutating func rewritePathPrefix(_ oldPrefix: String, to newPrefix: String) {
        guard oldPrefix != newPrefix else { return }
        guard oldPrefix.hasSuffix("/") else {
            settings["rewrite.path_prefix"] = .text(newPrefix)
            return pathCaptures.replacedStart = oldPrefix
        }
        guard newPrefix.hasSuffix("/") else {
            settings["rewrite.path"] = .text(newPrefix + "${1}")
            return pathCaptures.captureRegex = RegexEscaper.escapedPath(oldPrefix) + "(.*)"
        }
        settings["rewrite.path_prefix"] = .text(RouteMatchBuilder.withoutTrailingSlash(newPrefix))
        pathCaptures.replacedPrefix = oldPrefix
    }

    /// Whether any of the route's templates references a capture group.
    private var referencesCaptureGroups: Bool {
        // Ignore `response_rules`: their capture references do not refer to the route's path regex.
        var settings = settings
        settings["response_rules"] = nil
        return (Setting.mapping(settings).allStrings + Setting.mapping(actionSettings).allStrings).contains {
            $0.contains("${") && $0.contains(compiledOnce(#/\$\{\d+\}/#))
        }
    }

    /// Uses a capture group for the rest of the path, unless the route matches just the prefix that it replaces.
    private mutating func preserveRewrite(ofStart start: String, asCaptureGroup number: Int, needsRegex: Bool) {
        let own: GeneratedRouteMatch.Path = .startsWith(RouteMatchBuilder.percentEncoded(start))
        guard let new = settings["rewrite.path_prefix"]?.text, match.path != own || needsRegex else { return }
        let regex: String = RegexEscaper.escapedPath(start) + "(.*)"
        settings["rewrite.path_prefix"] = nil
        if case .exact(let path) = match.path {
            return settings["rewrite.path"] = .text(new + path.dropFirst(RouteMatchBuilder.percentEncoded(start).count))
        }
        match.path = GeneratedRouteMatch.Path.intersection(match.path, .regex(regex)) ?? match.path
        settings["rewrite.path"] = .text(new + "${\(number)}")
    }

    private mutating func preservePrefixRewrite(
        of oldPrefix: String,
        at settingPath: [String],
        asCaptureGroup number: Int
    ) {
        let isRedirect = settingPath == ["redirect"]
        func value(_ key: String) -> Setting? {
            isRedirect ? actionSettings[settingPath + [key]] : settings[settingPath + [key]]
        }
        guard let new = value("path_prefix")?.text else { return }
        let oldPrefix = RouteMatchBuilder.withoutTrailingSlash(RouteMatchBuilder.percentEncoded(oldPrefix))
        func rewrittenPrefix(_ path: String) -> String {
            let rest = path.dropFirst(oldPrefix == "/" ? 0 : oldPrefix.count)
            return rest.isEmpty ? new : RouteMatchBuilder.withoutTrailingSlash(new == "/" ? "" : new) + rest
        }
        // A catch-all route matches more paths than the prefix that it rewrites, so narrow its match to that prefix.
        if oldPrefix != "/", match.path == .any { match.path = .prefix(oldPrefix) }
        if case .prefix(let wider) = match.path, oldPrefix.hasPrefix(wider + "/") { match.path = .prefix(oldPrefix) }
        if case .startsWith(let wider) = match.path, oldPrefix.hasPrefix(wider) { match.path = .prefix(oldPrefix) }
        var (prefix, path): (String?, String?) = (nil, nil)
        switch match.path {
        case .any: prefix = new
        case .prefix(let literalPrefix): prefix = literalPrefix == oldPrefix ? new : rewrittenPrefix(literalPrefix)
        case .startsWith(let start): prefix = rewrittenPrefix(start)
        case .exact(let whole): path = rewrittenPrefix(whole)
        case .regex(let expression):
            let start = oldPrefix == "/" ? "" : RegexEscaper.escapedPath(oldPrefix)
            let groups = "\(start)/*(.*)"
            match.path = .regex("(?=(?:\(groups))$)(?:\(expression))")
            path = (new == "/" ? "" : RouteMatchBuilder.withoutTrailingSlash(new)) + "/${\(number)}"
        }
        for (key, text) in [("path_prefix", prefix), ("path", path)] {
            let setting = text.map { Setting.text($0) }
            if isRedirect {
                actionSettings[settingPath + [key]] = setting
            } else {
                settings[settingPath + [key]] = setting
            }
        }
    }
}
