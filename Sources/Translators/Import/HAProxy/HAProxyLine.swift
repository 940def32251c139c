import ApusConfiguration
import Base

/// A line of HAProxy's configuration.
final class HAProxyLine: Hashable {
    /// The line's words, unquoted.
    let words: [String]
    let position: FilePosition
    let receipt: DirectiveReceipt
    /// The keyword, which may consist of two words, such as `timeout server`.
    let keyword: String
    /// The words after the keyword.
    let arguments: [String]
    /// The words joined by spaces, as quoted in import diagnostics.
    let text: String

    init(words: [String], position: FilePosition, receipt: DirectiveReceipt = DirectiveReceipt()) {
        (self.words, self.position, self.receipt) = (words, position, receipt)
        let count: Int = HAProxyKeywordTable.twoWordKeywordPrefixes.contains(words[0]) && words.count > 1 ? 2 : 1
        // Keywords such as set-var(txn.x) have an argument in parentheses.
        keyword = String(words.prefix(count).joined(separator: " ").prefix { $0 != "(" })
        arguments = Array(words.dropFirst(keyword.utf8.contains(UInt8(ascii: " ")) ? 2 : 1))
        text = words.joined(separator: " ")
    }

    static func == (one: HAProxyLine, other: HAProxyLine) -> Bool {
        one.position == other.position && one.words == other.words
    }

    func hash(into hasher: inout Hasher) { hasher.combine(position) }

    /// Returns the line with each word from the index `start` on transformed.
    func changingWords(from start: Int = 0, _ transform: (String) -> String) -> HAProxyLine {
        let changed: [String] = words[..<start] + words[start...].map(transform)
        return changed == words ? self : HAProxyLine(words: changed, position: position, receipt: receipt)
    }

    /// The arguments before the condition.
    var actionArguments: [String] { Array(arguments.prefix { $0 != "if" && $0 != "unless" }) }

    var removesHeader: Bool { keyword.hasSuffix("del-header") || keyword.hasSuffix("del") }

    /// Whether the rule hides a header's value, other than by setting a request header.
    var overwritesHeader: Bool {
        ["response set-header", "replace-header", "replace-value"].contains(where: keyword.hasSuffix)
    }

    /// Whether the line enables the stats page or the Prometheus exporter.
    var servesStatusPage: Bool {
        keyword.hasPrefix("stats ") || keyword == "http-request use-service" && arguments.first == "prometheus-exporter"
    }

    /// The directive text and position, recorded on the routes that are generated from this line.
    var origin: ImportedRoute.SourceDirective { ImportedRoute.SourceDirective(directive: text, position: position) }

    /// The flags and `attr` values of a `cookie` line, one attribute each.
    var cookieAttributes: [String] {
        zip(arguments, arguments.dropFirst()).flatMap { previous, word -> [String] in
            guard previous == "attr" else { return ["httponly": ["HttpOnly"], "secure": ["Secure"]][word] ?? [] }
            return word.split(separator: ";").map { $0.filter { !$0.isWhitespace } }.filter { !$0.isEmpty }
        }
    }

    /// The value of an option.
    func word(after option: String) -> String? { words.drop { $0 != option }.dropFirst().first }
}

/// A section of HAProxy's configuration.
struct HAProxySection {
    /// The keyword that opens the section, such as `frontend` or `backend`.
    var kind: String
    /// The section name; empty for `global`.
    var name: String
    /// The words that follow the section keyword on the section's first line.
    var arguments: [String]
    /// The lines inherited from `defaults`, followed by the section's own lines.
    var lines: [HAProxyLine] = [] {
        didSet { index = Index() }
    }
    /// The lines written in the section itself, set only if ``lines`` also includes those inherited from `defaults`.
    var nonInheritedLines: [HAProxyLine]?
    var position: FilePosition
    var isDisabled: Bool = false
    var index: Index = Index()

    /// Lookup tables for ``lines``, built at their first use, since a frontend may have lines for thousands of sites.
    final class Index {
        fileprivate var linesByKeyword: [String: [HAProxyLine]]?
        fileprivate var aclsByName: [String?: [HAProxyLine]]?
    }

    /// A line that enables the stats page, as any `stats` setting does.
    var statsPageLine: HAProxyLine? {
        lastLine(withKeyword: "stats enable") ?? lines.first { $0.keyword.hasPrefix("stats ") }
    }

    /// The line that enables a status page, if the frontend does nothing else.
    var soleStatusPageLine: HAProxyLine? {
        let own: [HAProxyLine] = nonInheritedLines ?? lines
        let isDeliberate: Bool = own.contains(where: \.servesStatusPage)
        let responders: Set<String> = [
            "use_backend", "default_backend", "server", "server-template", "monitor-uri", "monitor-net", "redirect",
            "http-request redirect", "http-request return", "http-request use-service",
        ]
        // Beside its own status page, a frontend's other rules only protect that page.
        let hasOtherUse: Bool =
            lines.contains { responders.contains($0.keyword) && !$0.servesStatusPage }
            || !isDeliberate && own.contains { $0.keyword.hasPrefix("http-") || $0.keyword.hasPrefix("error") }
        return hasOtherUse ? nil : lines.first(where: \.servesStatusPage)
    }

    /// The section without the options that a later `no option` line disables.
    var withoutNegatedOptions: Self {
        guard lines.contains(where: { $0.words[0] == "no" }) else { return self }
        var section = self
        section.lines = []
        for line in lines {
            section.lines.append(line)
            guard line.words[0] == "no", line.words.count > 1 else { continue }
            let name = HAProxyLine(words: Array(line.words.dropFirst()), position: line.position).keyword
            section.lines.removeAll { $0.keyword == name }
        }
        return section
    }

    /// The section with variables replaced by their values, except those that are set conditionally.
    var withVariablesInlined: Self {
        var values: [String: String?] = [:]
        let changes = [
            "http-request set-var", "tcp-request set-var", "http-request set-var-fmt", "http-request unset-var",
        ]
        for line in lines where changes.contains(line.keyword) && line.words.count > 1 {
            guard let open = line.words[1].firstIndex(of: "("), line.words[1].hasSuffix(")") else { continue }
            let name = "var\(line.words[1][open...])"
            let isPlain = line.keyword.hasSuffix(" set-var") && line.words.count == 3 && values[name] == nil
            values[name] = .some(isPlain ? line.words[2] : nil)
        }
        var section = self
        for (name, value) in values {
            guard let value else { continue }
            for index in section.lines.indices where !changes.contains(section.lines[index].keyword) {
                section.lines[index] = section.lines[index].changingWords { $0.replacing(name, with: value) }
            }
        }
        return section
    }

    var hasServers: Bool { linesByKeyword["server"] != nil || linesByKeyword["server-template"] != nil }

    private var linesByKeyword: [String: [HAProxyLine]] {
        let table: [String: [HAProxyLine]] = index.linesByKeyword ?? Dictionary(grouping: lines, by: \.keyword)
        index.linesByKeyword = table
        return table
    }

    /// The `acl` lines that define a name.
    func acls(named name: String) -> [HAProxyLine] {
        let table: [String?: [HAProxyLine]] =
            index.aclsByName ?? Dictionary(grouping: allLines(withKeyword: "acl"), by: \.arguments.first)
        index.aclsByName = table
        return table[name] ?? []
    }

    /// Consumes and returns the lines with the given keyword.
    func allLines(withKeyword keyword: String) -> [HAProxyLine] { linesByKeyword[keyword]?.consume { _ in true } ?? [] }
    /// The last line with the given keyword, which is consumed along with those that it overrides.
    func lastLine(withKeyword keyword: String) -> HAProxyLine? { allLines(withKeyword: keyword).last }

    /// Parses an HAProxy configuration file into sections.
    ///
    /// Lines before the first section keyword form a section whose `kind` is empty.
    static func parseSections(of text: String, file: String) -> [Self] {
        var sections = [Self(kind: "", name: "", arguments: [], position: FilePosition(file: file, line: 1))]
        var rest = ""
        var begin = 1
        var conditionals: HAProxyConditionalBlocks = HAProxyConditionalBlocks()
        for (index, row) in text.split(separator: "\n", omittingEmptySubsequences: false).enumerated() {
            if rest.isEmpty { begin = index + 1 }
            // A trailing backslash continues the line.
            if row.hasSuffix("\\"), !row.hasSuffix("\\\\") {
                rest += row.dropLast() + " "
                continue
            }
            let words = splitWords(of: rest + row)
            rest = ""
            guard let first = words.first else { continue }
            let position = FilePosition(file: file, line: begin)
            let line: HAProxyLine = HAProxyLine(words: words, position: position)
            guard conditionals.shouldImport(line) else { continue }
            if ImportSourceFormat.haproxySectionKeywords.contains(first) {
                let section = Self(
                    kind: first,
                    name: words.dropFirst().first ?? "",
                    arguments: Array(words.dropFirst()),
                    position: position
                )
                sections.append(section)
            } else {
                sections[sections.count - 1].lines.append(line)
            }
        }
        conditionals.denyUncertainAccess(in: &sections)
        return sections.filter { !$0.kind.isEmpty || !$0.lines.isEmpty }
    }

    /// Splits a line into words, removing comments, quotes and escapes.
    ///
    /// Converts environment variables to Apus syntax.
    private static func splitWords(of line: String) -> [String] {
        var words: [String] = []
        var word: String = ""
        // A word in quotes may be empty.
        var isQuoted: Bool = false
        var quote: Character?
        var isEscaped = false
        for character in line {
            if isEscaped {
                // Keep backslashes that are regex escapes rather than HAProxy escapes.
                word += (" #\"'\\".contains(character) ? "" : "\\") + "\(character)"
                isEscaped = false
            } else if character == "\\", quote != "'" {
                isEscaped = true
            } else if character == quote {
                quote = nil
            } else if quote != nil {
                word.append(character)
            } else if character == "\"" || character == "'" {
                quote = character
                isQuoted = true
            } else if character == "#" {
                break
            } else if character.isWhitespace {
                if isQuoted || !word.isEmpty { words.append(word) }
                (word, isQuoted) = ("", false)
            } else {
                word.append(character)
            }
        }
        if isQuoted || !word.isEmpty { words.append(word) }
        guard line.utf8.contains(UInt8(ascii: "$")) else { return words }
        let variable = compiledOnce(#/\$\{?([A-Z_][A-Z0-9_]*)\}?/#)
        // Do not mistake a `$` in a password or its hash for an environment variable. HAProxy expands variables only in double quotes.
        let hasLiteralPassword = words.first == "user" && !line.prefix { $0 != "#" }.contains("\"")
        return words.map { word in
            hasLiteralPassword && !word.starts(with: variable)
                ? word : word.replacing(variable) { "${env:\($0.output.1)}" }
        }
    }
}

extension [HAProxyLine] {
    /// Consumes and returns the matching lines.
    func consume(where matches: (HAProxyLine) -> Bool) -> Self {
        let lines: Self = filter(matches)
        for line in lines { line.receipt.consume() }
        return lines
    }

    /// The lines in the order in which HAProxy evaluates rules, regardless of file order.
    var inEvaluationOrder: Self {
        func evaluationPhase(_ line: HAProxyLine) -> Int {
            switch line.keyword {
            case "tcp-request connection": 0
            case "tcp-request session": 1
            case "tcp-request content": 2
            case "redirect": 4
            default: line.words[0] == "http-after-response" ? 5 : 3
            }
        }
        return enumerated().sorted {
            (evaluationPhase($0.element), $0.offset) < (evaluationPhase($1.element), $1.offset)
        }.map(\.element)
    }
}
