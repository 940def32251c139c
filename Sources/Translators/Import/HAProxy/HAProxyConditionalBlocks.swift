/// Follows the `.if` blocks of a file, and denies all clients of a section whose access rules depend on them.
///
/// Conditions are not evaluated. The importer reads the first branch, unless its condition mentions QUIC.
struct HAProxyConditionalBlocks {
    /// The keyword of the line that is inserted to deny all clients of a section.
    static let keyword: String = ".if"

    /// Whether the current branch of each open block is skipped, outermost first.
    private var branches: [Bool] = []
    /// The kind and name of the latest section header, which may itself be skipped.
    private var header: [String] = []
    private var lines: [(line: HAProxyLine, isSkipped: Bool, header: [String])] = []

    /// Records the next line of the file, and returns whether to import it.
    mutating func shouldImport(_ line: HAProxyLine) -> Bool {
        switch line.words[0] {
        case ".if": branches.append(line.text.contains("QUIC"))
        case ".elif", ".else": branches = branches.dropLast() + [true]
        case ".endif": _ = branches.popLast()
        case let word where ImportSourceFormat.haproxySectionKeywords.contains(word):
            header = [word, line.arguments.first ?? ""]
        default: if !branches.isEmpty { lines.append((line, branches.contains(true), header)) }
        }
        return !line.words[0].hasPrefix(".") && !branches.contains(true)
    }

    /// Denies all clients of each section that another choice of branches could make stricter.
    func denyUncertainAccess(in sections: inout [HAProxySection]) {
        for (line, isSkipped, header) in lines
        where ["defaults", "frontend", "backend", "listen"].contains(header.first) {
            guard let index = sections.lastIndex(where: { [$0.kind, $0.name] == header }) else { continue }
            let name: String = line.arguments.first ?? ""
            let affectsAccess: Bool =
                switch line.keyword {
                case "acl":
                    sections[index].lines.contains {
                        ($0.deniesClients || $0.admitsClients)
                            && ($0.words.contains(name) || $0.words.contains("!" + name))
                    }
                case "use_backend", "default_backend":
                    isSkipped
                        && !sections.contains {
                            $0.name == name && $0.hasServers && !$0.lines.contains(where: \.deniesClients)
                        }
                case "disabled": isSkipped
                case "enabled": !isSkipped
                default: isSkipped ? line.deniesClients : line.admitsClients
                }
            guard affectsAccess else { continue }
            let words: [String] = [Self.keyword, "block with \(line.keyword)"]
            sections[index].lines.insert(HAProxyLine(words: words, position: line.position), at: 0)
        }
    }
}

extension HAProxyLine {
    /// Whether the line exempts clients from later rules.
    var admitsClients: Bool {
        keyword == "http-request allow" || words[0] == "tcp-request" && arguments.first == "accept"
    }

    /// Whether the line may keep clients from the backends.
    var deniesClients: Bool {
        if case .denied? = HAProxyKeywordTable.proxyRule(for: self) { return true }
        if keyword == "bind" {
            return HAProxyBind.parseAll(arguments).contains { $0.options["verify"]?.last == "required" }
        }
        let action: String? = words.dropFirst(["http-request": 1, "tcp-request": 2][words[0]] ?? 0).first
        if action == "redirect" { return arguments.first != "scheme" }
        return ["deny", "reject", "silent-drop", "tarpit", "auth", "return", "block"].contains(action)
    }
}
