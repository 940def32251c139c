import ApusConfiguration

/// The parts of the original path that a route's templates reference, independent of its final match.
struct PathCaptures: Equatable {
    /// The regex that defines `${1}` and so on, if any.
    var groups: String?
    /// The prefix that `path_prefix` of `rewrite` or `redirect` replaces, if any.
    var prefix: String?
}

extension ImportedRoute {
    /// Keeps capture references and prefix rewrites correct when the match is narrower than in the source.
    mutating func keepMeaning() {
        let groups = hasGroups ? meaning.groups : nil
        if let prefix = meaning.prefix {
            // The expression with the other groups comes first.
            let number = groups.map { RegexCaptureGroups.count(in: $0) + 1 } ?? 1
            for path in [["rewrite"], ["redirect"]] { keepPrefix(prefix, at: path, asGroup: number) }
        }
        guard let groups else { return }
        switch match.path {
        case .expression(groups): break
        case .any: match.path = .expression(groups)
        case .exact(let path): match.path = .expression("(?=(?:\(groups))$)\(Pattern.escaped(path))")
        case .prefix(let prefix): match.path = .expression("(?=(?:\(groups))$)\(Pattern.escaped(prefix))(?:/.*)?")
        case .expression(let other): match.path = .expression("(?=(?:\(groups))$)(?:\(other))")
        }
    }

    /// Replaces a path prefix, appending the rest of the path verbatim.
    mutating func replacePrefix(_ old: String, with new: String) {
        guard old != new else { return }
        guard old.hasSuffix("/") == new.hasSuffix("/") else {
            settings["rewrite.path"] = .text(new + "${1}")
            return meaning.groups = Pattern.escaped(old) + "(.*)"
        }
        settings["rewrite.path_prefix"] = .text(MatchBuilder.withoutFinalSlash(new))
        meaning.prefix = old
    }

    /// Whether any of the route's templates references a capture group.
    private var hasGroups: Bool {
        // Response rules have separate capture groups.
        var settings = settings
        settings["response_rules"] = nil
        return (Setting.mapping(settings).texts + Setting.mapping(target).texts).contains {
            $0.contains(#/\$\{\d+\}/#)
        }
    }

    private mutating func keepPrefix(_ old: String, at section: [String], asGroup number: Int) {
        let isRedirect = section == ["redirect"]
        func value(_ key: String) -> Setting? { isRedirect ? target[section + [key]] : settings[section + [key]] }
        guard let new = value("path_prefix")?.text else { return }
        let old = MatchBuilder.withoutFinalSlash(old)
        func longer(_ path: String) -> String {
            let rest = path.dropFirst(old == "/" ? 0 : old.count)
            return rest.isEmpty ? new : MatchBuilder.withoutFinalSlash(new == "/" ? "" : new) + rest
        }
        var (prefix, path): (String?, String?) = (nil, nil)
        switch match.path {
        case .any: prefix = new
        case .prefix(let beginning): prefix = beginning == old ? new : longer(beginning)
        case .exact(let whole): path = longer(whole)
        case .expression(let expression):
            let start = old == "/" ? "" : Pattern.escaped(old)
            let groups = "\(start)/*(.*)"
            match.path = .expression("(?=(?:\(groups))$)(?:\(expression))")
            path = (new == "/" ? "" : MatchBuilder.withoutFinalSlash(new)) + "/${\(number)}"
        }
        for (key, text) in [("path_prefix", prefix), ("path", path)] {
            let setting = text.map { Setting.text($0) }
            if isRedirect { target[section + [key]] = setting } else { settings[section + [key]] = setting }
        }
    }
}
