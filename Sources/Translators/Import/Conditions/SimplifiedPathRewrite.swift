import Base
import ConfigurationReader

/// A regex path rewrite, reduced to the simplest equivalent in Apus.
struct SimplifiedPathRewrite {
    var condition: ConditionExpression
    var targetPath: String
    /// The path prefix after the rewrite, or nil unless only a prefix is replaced.
    var newPrefix: String?
    /// The path prefix before the rewrite, or nil unless only a prefix is replaced.
    private(set) var replacedPrefix: String?
    /// The rewrite's regex, extended to match the whole path; the replacement path refers to its capture groups.
    let pathRegex: String

    init(_ expression: String, _ target: String) {
        self.targetPath = target
        self.pathRegex = StringMatchPattern(kind: .regexSearch, text: expression).regex
        condition = .condition(.path, [StringMatchPattern(kind: .regexSearch, text: expression)])
        let unanchoredRegex = expression.trimmingPrefix("^")
        switch unanchoredRegex.hasSuffix("$") ? unanchoredRegex.dropLast() : unanchoredRegex {
        case "/" where unanchoredRegex.hasSuffix("$"): condition = .condition(.path, [.exact("/")])
        case "", "/", ".*", "/.*": condition = .constant(true)
        case "(.*)", "(.+)", "(/.*)": simplifyToWholePathReplacement(targetPath: target.replacing("$1", with: "$uri"))
        case "/(.*)", "/(.+)", "/?(.*)":
            simplifyToWholePathReplacement(targetPath: target.replacing("/$1", with: "$uri"))
        default: simplifyToPrefixReplacement(unanchoredRegex: String(unanchoredRegex))
        }
    }

    /// The kind of path rewrite, which determines how later path conditions are translated.
    var kind: ConditionalPathRewrite.Kind {
        guard let newPrefix, let replacedPrefix else {
            return .init(template: targetPath.replacing("$uri", with: "${path}"))
        }
        return .prefix(old: replacedPrefix.withTrailingSlash, new: newPrefix.withTrailingSlash)
    }

    /// A note for the user that a rewrite regex without `^` matches only at the start of the path once imported.
    ///
    /// Nil unless such a regex was converted to a prefix replacement.
    var unanchoredRegexWarning: String? {
        guard let replacedPrefix, pathRegex.hasPrefix(".*") else { return nil }
        return "a rewrite of a prefix such as \(replacedPrefix)/ applies only at the start of the path, even without ^"
    }

    private mutating func simplifyToWholePathReplacement(targetPath target: String) {
        guard !target.contains("$1") else { return }
        (condition, self.targetPath) = (.constant(true), target)
    }

    private mutating func simplifyToPrefixReplacement(unanchoredRegex: String) {
        guard
            let match = unanchoredRegex.wholeMatch(
                of: compiledOnce(#/(\/[A-Za-z0-9_\/\-]*?)(\/\(\.\*\)|\/\?\(\.\*\)|\(\/\.\*\)|\(\.\*\))\$?/#)
            )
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
        let old = RouteMatchBuilder.withoutTrailingSlash(String(match.output.1))
        replacedPrefix = old
        condition = .condition(.path, [StringMatchPattern(kind: .prefix, text: old + "/")])
    }
}
