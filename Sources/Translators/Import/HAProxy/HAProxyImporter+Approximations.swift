import Base
import ConfigurationReader

// Reports HAProxy lines whose translation is close but not exact.

extension HAProxyImporter {
    /// Reports each `.if`, because its condition depends on HAProxy's build and environment.
    func reportConditionalBlocks(in file: SourceFile) {
        guard file.text.contains(".if") else { return }
        for (index, row) in file.text.split(separator: "\n", omittingEmptySubsequences: false).enumerated() {
            let words = row.split(whereSeparator: \.isWhitespace)
            guard words.first == ".if" else { continue }
            let advice = "the condition is not evaluated: keep only the branch that applies and import again"
            let position = FilePosition(file: file.name, line: index + 1)
            diagnostics.add(.changed, words.joined(separator: " "), at: position, advice)
        }
    }

    /// Reports a diagnostic for each HAProxy line that behaves differently in Apus.
    ///
    /// Differences that affect only unusual requests are reported as one general difference.
    func reportApproximations(in sections: [HAProxySection]) {
        for section in sections {
            for line in section.lines {
                if let advice = line.adviceIfUnread(in: section) {
                    diagnostics.add(.notImported, line.text, at: line.position, advice)
                }
                if let advice = line.lostProtection(in: section) {
                    diagnostics.add(.unprotected, line.origin, advice)
                } else if let advice = line.behaviorDifference(in: section) ?? line.caveat(among: sections)
                    ?? line.fetchCaveat(in: section)
                {
                    diagnostics.add(.changed, line.text, at: line.position, advice)
                }
            }
        }
        let lines = sections.flatMap(\.lines)
        var all = Array(lines.compactMap(\.pathReplacement?.unanchoredRegexWarning).prefix(1))
        if let mode = lines.first(where: { $0.words == ["mode", "http"] }) {
            diagnostics.add(.mayBreak, mode.text, at: mode.position, ImportDiagnostic.upgradeAdvice)
            all.append("without timeout http-request, request headers must arrive within 10s")
        }
        let differences = [
            (["monitor-uri"], "monitor-uri also matches URLs with a query; its response has no body or added headers"),
            (["url_param", "urlp"], "query parameters are decoded, may omit '=', and are separated only by '&'"),
            ([" maxconn "], "at most queue.limit requests, by default 1024, wait for full servers"),
            (["cook(", "cook_", "cookie("], "conditions test only the first cookie of a name"),
        ]
        for (markers, difference) in differences
        where lines.contains(where: { line in markers.contains { line.text.contains($0) } }) {
            all.append(difference)
        }
        if sections.contains(where: { $0.kind == "backend" && $0.lines.contains { $0.keyword.contains("error") } }) {
            all.append("error pages that all backends of a frontend share also apply to its own denials")
        }
        if !all.isEmpty { diagnostics.addGeneral("Differences from HAProxy: \(all.joined(separator: "; ")).") }
    }
}

extension HAProxyRuleTranslator {
    /// Reports a prefix rewrite without `^`, and closes the paths that would evade a later access rule because of it.
    func unanchoredSteps(
        of line: HAProxyLine,
        when: ConditionExpression,
        before rules: ArraySlice<HAProxyLine>,
        _ steps: [RoutingTreeNode]
    ) -> [RoutingTreeNode] {
        guard let rewrite = line.pathReplacement, let warning = rewrite.unanchoredRegexWarning,
            let prefix = rewrite.replacedPrefix
        else { return [] }
        // An opaque rewrite can be undone only in conditions that ignore the path.
        let opaque: ConditionalPathRewrite = ConditionalPathRewrite(appliesWhen: when, kind: .other)
        var restricts: Bool = rules.contains(where: \.deniesClients)
        for step in steps {
            _ = step.changingRoutes { restricts = restricts || $0.deniesRequests || $0.settings["basic_auth"] != nil }
        }
        let access: [HAProxyLine] = rules.filter { $0.deniesClients || $0.admitsClients }
        let ignoresPath: Bool = access.map(conditionParser.condition).allSatisfy(opaque.canUndoRewrite)
        guard restricts, !ignoresPath || !steps.allSatisfy(opaque.canUndoRewrite) else {
            diagnostics.add(.mayBreak, line.text, at: line.position, warning)
            return []
        }
        let advice: String = "paths with \(prefix)/ in the middle would evade access rules: add ^ and import again"
        let inner: StringMatchPattern = StringMatchPattern(kind: .regexSearch, text: "^(?!\(prefix)/).+\(prefix)/")
        let comment: String = diagnostics.add(.returns501, line.text, at: line.position, advice)
        return [.route(.all([when, .condition(.path, [inner])]), .notImplemented(comment))]
    }
}

extension HAProxyLine {
    fileprivate var pathReplacement: SimplifiedPathRewrite? {
        isPathReplacement
            ? SimplifiedPathRewrite(arguments[0], arguments[1].unescapedReplacement.replacing("\\1", with: "$1")) : nil
    }

    fileprivate var isPathReplacement: Bool {
        ["http-request replace-path", "http-request replace-pathq", "http-request replace-uri"].contains(keyword)
            && arguments.count > 1
    }

    /// Returns advice if the importer does not read this line in this kind of section.
    fileprivate func adviceIfUnread(in section: HAProxySection) -> String? {
        switch (section.kind, keyword) {
        case ("userlist", "user"), ("userlist", "group"), ("resolvers", "nameserver"), ("global", "log"): nil
        case ("resolvers", "hold") where arguments.first == "valid": nil
        case ("resolvers", _): "review the settings under 'resolver'"
        case ("http-errors", "errorfile"): nil
        case ("userlist", _), ("http-errors", _): ImportDiagnostic.unknownAdvice
        case (_, "log") where arguments.first != "global": "Apus has one log destination: set log.access and log.syslog"
        case (_, "no") where arguments.first == "log": "all listeners share one access log"
        case ("backend", "http-request set-src"): "set trusted_proxies for the listener"
        case (_, "stick store-response") where section.learnedHeader == nil:
            "Apus learns no keys from responses: review 'sticky' for the pool"
        default: nil
        }
    }

    /// Describes the case in which a line that is otherwise imported exactly, or is unneeded, behaves differently.
    fileprivate func caveat(among sections: [HAProxySection]) -> String? {
        let first: String = arguments.first ?? ""
        switch keyword {
        case "http-reuse" where first == "never":
            return
                "clients share backend connections, except after an NTLM or Negotiate login; keepalive: 0 prevents that, but breaks such logins"
        case "stats socket" where first.contains(":"): return "programs that use this port must switch to the admin API"
        case "chroot"
        where sections.flatMap(\.lines).contains {
            $0.keyword == "server" && HAProxyServer($0, common: []).address.hasPrefix("unix:")
        }:
            return "prepend this directory to the paths of the backends' Unix sockets"
        case "option redispatch" where first == "0", "no" where arguments.last == "redispatch":
            return "Apus retries failed connections on another backend, also for sticky sessions"
        case "server", "default-server", "server-template":
            if word(after: "init-addr")?.contains(".") == true { return "init-addr is ignored: the name must resolve" }
            return ["pool-max-conn", "pool-purge-delay", "max-reuse"].contains { word(after: $0) == "0" }
                ? "Apus reuses backend connections: set keepalive: 0 for the pool to close them" : nil
        default: return nil
        }
    }

    /// Describes how the condition of a protective rule may miss requests that it matched in HAProxy.
    fileprivate func lostProtection(in section: HAProxySection) -> String? {
        guard words.contains("if") || words.contains("unless"), isProtection else { return nil }
        for test in textWithACLDefinitions(of: section).matches(
            of: compiledOnce(#/\{ (path|url|base|capture\.req\.uri)(?:q|_\w{3})?[ ,](.*?)(?= [{}](?: |$)|$)/#)
        ) {
            // The importer decodes the spaces in a literal path.
            let isLiteral: Bool = test.1 == "path" && !test.0.contains("reg ")
            if RawPathPattern.isRaw(String(isLiteral ? test.2.replacing("%20", with: "") : test.2)) {
                return RawPathPattern.advice
            }
        }
        // A test of request data never matches in a response rule, so its negation always does.
        let isNegated: Bool = words.contains { $0 == "unless" || $0.hasPrefix("!") }
        return Self.fetchDifference(in: textWithACLDefinitions(of: section))
            ?? (keyword.hasSuffix("response del-header") && isNegated ? behaviorDifference(in: section) : nil)
    }

    private static func fetchDifference(in text: String) -> String? {
        if text.contains("ssl_c_s_dn"), !text.contains("ssl_c_s_dn(") {
            return "Apus writes a subject as CN=a,O=b, not as /O=b/CN=a"
        }
        if text.contains(",url_dec") { return "url_dec is ignored" }
        if text.contains("hdr("), text.contains(compiledOnce(#/hdr\([\w-]+,-?\d/#)), !text.contains("set-src") {
            return "Apus reads the whole header, not one occurrence"
        }
        return text.contains("ssl_ver ") ? "Apus tests only whether the client uses TLS, not the version" : nil
    }

    /// Describes how a sample fetch in this line differs from its translation.
    fileprivate func fetchCaveat(in section: HAProxySection) -> String? {
        if let difference = Self.fetchDifference(in: text) { return difference }
        if text.contains("_sni"), text.contains(compiledOnce(#/_sni(_end|\S*( -i)? -m end)( -i)?( \.\S+)* \w/#)) {
            return "in TCP mode, a suffix such as a.example matches that name and its subdomains, but not beta.example"
        }
        return words[0] == "http-request" && deniesClients && textWithACLDefinitions(of: section).contains("ssl_fc_sni")
            ? "Apus tests the Host header instead of the SNI name" : nil
    }

    /// Describes how Apus behaves differently from HAProxy for this line, or returns nil if typical requests are unaffected.
    fileprivate func behaviorDifference(in section: HAProxySection) -> String? {
        if section.kind == "global", words.starts(with: ["log", "stderr"]) {
            return "Apus writes the access log to stdout"
        }
        if keyword.hasSuffix("replace-value") {
            return "Apus matches the whole header value, not each comma-separated element"
        }
        if keyword == "option forwardfor", arguments.contains("except"), arguments.contains("header") {
            return "'except' is ignored, so the header is set for all clients"
        }
        if isPathReplacement, !keyword.hasSuffix("path") {
            let copiesQuery =
                arguments[0].contains(compiledOnce(#/\.\*\)\$?$/#)) && arguments[1].contains(compiledOnce(#/\\\d$/#))
            return copiesQuery && !arguments[0].contains("\\?")
                ? nil : "Apus applies the regex only to the path, and keeps the query"
        }
        guard ["http-response", "http-after-response"].contains(words[0]) else { return nil }
        return textWithACLDefinitions(of: section).contains(
            compiledOnce(#/(\{ |%\[)(path|url|base|query|hdr|cook|req\.)/#)
        )
            ? "this response rule reads request data, which is available in Apus but was not in HAProxy" : nil
    }
}
