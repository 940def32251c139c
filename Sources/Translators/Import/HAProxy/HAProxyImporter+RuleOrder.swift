import Base

// HAProxy runs rules one after the other on a changing request. An Apus route sees only the original request.

extension HAProxyImporter {
    /// Reports the rules of a frontend and its backends that depend on a change made by an earlier rule.
    func reportOrderDependentRules(of frontend: HAProxySection) {
        let own = frontend.lines.inEvaluationOrder.filter(\.isRequestRule)
        reportOrderDependentRules(own + frontend.allLines(withKeyword: "use_backend"), of: frontend, after: [])
        let changedHeaders: Set<String> = Set(frontend.lines.compactMap { $0.changedHeader(as: "http-response") })
        for line in frontend.allLines(withKeyword: "use_backend") + frontend.allLines(withKeyword: "default_backend") {
            guard let backend = line.arguments.first.flatMap({ backendSectionsByName[$0] }) else { continue }
            let rules = backend.lines.inEvaluationOrder.filter(\.isRequestRule)
            reportOrderDependentRules(rules + backend.allLines(withKeyword: "use-server"), of: backend, after: own)
            let added: [HAProxyLine] = rules.filter { rule in
                rule.keyword == "http-request add-header"
                    && own.contains { $0.modifiedRequestAttribute == rule.modifiedRequestAttribute }
            }
            let late: [HAProxyLine] = backend.lines.filter {
                $0.changedHeader(as: "http-after-response").map(changedHeaders.contains) == true
            }
            for rule in added + late {
                let severity: ImportDiagnostic.Severity = rule.removesHeader ? .unprotected : .changed
                diagnostics.add(severity, rule.origin, "Apus applies the frontend's rules for this header last")
            }
        }
    }

    private func reportOrderDependentRules(
        _ rules: [HAProxyLine],
        of section: HAProxySection,
        after earlierRules: [HAProxyLine]
    ) {
        var changes = earlierRules.compactMap(\.modifiedRequestAttribute)
        for rule in rules {
            if let part = changes.first(where: { rule.reads($0, in: section) }) {
                let advice = "in Apus, the rule sees the original \(part.name), not the one an earlier rule changed"
                // A copy of a removed or overwritten header would pass the client's value on.
                let copiesHeader: Bool = changes.contains {
                    guard case .header = $0, let own = rule.modifiedRequestAttribute else { return false }
                    return own != $0 && rule.reads($0, in: section)
                }
                diagnostics.add(rule.isProtection || copiesHeader ? .unprotected : .changed, rule.origin, advice)
            }
            if let part = rule.modifiedRequestAttribute, !changes.contains(part) { changes.append(part) }
        }
    }
}

/// A part of a request that a rule can change.
private enum HAProxyRequestAttribute: Equatable {
    case path, query, uri
    case header(String)

    var name: String {
        switch self {
        case .path: "path"
        case .query: "query"
        case .uri: "URI"
        case .header(let name): "\(name) header"
        }
    }
}

extension HAProxyLine {
    /// Whether the rule decides which requests are denied, or removes a header.
    var isProtection: Bool {
        if keyword == "http-request return" { return word(after: "status")?.hasPrefix("4") == true }
        return deniesClients && !keyword.hasSuffix("redirect") || keyword == "http-request allow"
            || keyword.hasSuffix("del-header")
    }

    /// The lowercase name of the header that the line changes, if it is a rule of this kind.
    fileprivate func changedHeader(as kind: String) -> String? {
        words[0] == kind && keyword.hasSuffix("-header") ? arguments.first?.lowercased() : nil
    }

    fileprivate var isRequestRule: Bool { ["http-request", "redirect"].contains(words.first) }

    fileprivate var modifiedRequestAttribute: HAProxyRequestAttribute? {
        switch keyword.trimmingPrefix("http-request ") {
        case "set-path", "replace-path": .path
        case "set-query": .query
        case "set-uri", "set-pathq", "replace-uri", "replace-pathq": .uri
        case "set-header", "add-header", "del-header", "replace-header", "replace-value":
            arguments.first.map { .header($0.lowercased()) }
        default: nil
        }
    }

    /// The text of the HAProxy rule, followed by the definitions of the named ACLs that it uses.
    func textWithACLDefinitions(of section: HAProxySection) -> String {
        let names = words.drop { $0 != "if" && $0 != "unless" }.map { String($0.trimmingPrefix("!")) }
        let acls: [HAProxyLine] = names.flatMap(section.acls(named:))
        return ([text] + acls.map { "{ " + $0.arguments.dropFirst().joined(separator: " ") }).joined(separator: " ")
    }

    /// Whether this rule's condition reads a part of the request, including the path, that one of `rules` changes.
    func dependsOnChanges(by rules: [HAProxyLine], in section: HAProxySection) -> Bool {
        rules.compactMap(\.modifiedRequestAttribute).contains { part in
            reads(part, in: section)
                || [.path, .uri].contains(part)
                    && textWithACLDefinitions(of: section).contains(compiledOnce(#/\{ (path|url|base)/#))
        }
    }

    /// Whether this HAProxy rule reads the given part of the request, and so depends on earlier rules that change it.
    ///
    /// Path conditions and further path rewrites do not count, because the importer adjusts them for earlier rewrites.
    fileprivate func reads(_ part: HAProxyRequestAttribute, in section: HAProxySection) -> Bool {
        let text = textWithACLDefinitions(of: section).lowercased()
        let keepsURI = keyword.hasSuffix("redirect") && !arguments.contains("location")
        switch part {
        case .path:
            let isRewrite = modifiedRequestAttribute == .path || modifiedRequestAttribute == .uri
            return keepsURI || text.contains(compiledOnce(#/\{ (url(_(sub|reg|end|dir))? |pathq|path,)/#))
                || !isRewrite && text.contains(compiledOnce(#/%\[(path|url\W)|%h[pu]/#))
        case .query: return keepsURI || text.contains(compiledOnce(#/(\{ |%\[)(url|query|pathq)|%h[qu]/#))
        case .uri: return reads(.path, in: section) || reads(.query, in: section)
        case .header(let name):
            return text.contains("(\(name))") || text.contains("(\(name),")
                || name == "cookie" && text.contains("cook(")
                || keyword.contains("replace-") && modifiedRequestAttribute == part
        }
    }
}
