import ApusConfiguration

/// A regex path rewrite, reduced to the simplest equivalent in Apus.
struct SimplifiedRewrite {
    var condition: ConditionExpression
    var targetPath: String
    /// The new prefix, if only a prefix is replaced.
    var newPrefix: String?
    /// The old prefix, if only a prefix is replaced.
    private(set) var replacedPrefix: String?
    /// The full-path regex whose capture groups the target references.
    let pathRegex: String

    init(_ expression: String, _ target: String) {
        self.targetPath = target
        self.pathRegex = Pattern(kind: .regexSearch, text: expression).regex
        condition = .condition(.path, [Pattern(kind: .regexSearch, text: expression)])
        let core = expression.trimmingPrefix("^")
        switch core.hasSuffix("$") ? core.dropLast() : core {
        case "/" where core.hasSuffix("$"): condition = .condition(.path, [.exact("/")])
        case "", "/", ".*", "/.*": condition = .constant(true)
        case "(.*)", "(.+)", "(/.*)": replaceWholePath(target.replacing("$1", with: "$uri"))
        case "/(.*)", "/(.+)", "/?(.*)": replaceWholePath(target.replacing("/$1", with: "$uri"))
        default: replacePrefix(String(core))
        }
    }

    /// The kind of path rewrite, which determines how later path conditions are translated.
    var kind: RewrittenPath.Kind {
        guard let newPrefix, let replacedPrefix else {
            return .init(template: targetPath.replacing("$uri", with: "${path}"))
        }
        return .prefix(old: replacedPrefix.withTrailingSlash, new: newPrefix.withTrailingSlash)
    }

    private mutating func replaceWholePath(_ target: String) {
        guard !target.contains("$1") else { return }
        (condition, self.targetPath) = (.constant(true), target)
    }

    private mutating func replacePrefix(_ core: String) {
        guard
            let match = core.wholeMatch(of: #/(\/[A-Za-z0-9_\/\-]*?)(\/\(\.\*\)|\/\?\(\.\*\)|\(\/\.\*\)|\(\.\*\))\$?/#)
        else { return }
        let isWithSlash = match.output.2 == "(/.*)"
        let ending = isWithSlash ? "$1" : "/$1"
        guard targetPath.hasSuffix(ending), !targetPath.dropLast(2).contains("$"),
            match.output.2 != "(.*)" || match.output.1.hasSuffix("/")
        else {
            return
        }
        let rest = String(targetPath.dropLast(ending.count))
        newPrefix = rest.isEmpty ? "/" : rest
        let old = MatchBuilder.withoutTrailingSlash(String(match.output.1))
        replacedPrefix = old
        condition = .condition(.path, [Pattern(kind: .prefix, text: old + "/")])
    }
}
