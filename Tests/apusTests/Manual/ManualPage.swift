/// The source of a manual page in mdoc(7), as far as the tests need it.
struct ManualPage {
    /// The page's lines, each split into words.
    private var lines: [[Substring]]

    init(text: String) {
        lines = text.split(separator: "\n").map { $0.split(separator: " ") }
    }

    /// The options (`Fl Fl name`) that each subsection (`.Ss`) lists as items, by the subsection's title.
    var optionsBySubsection: [String: Set<String>] {
        var options: [String: Set<String>] = [:]
        var title: String?
        for line in lines {
            switch line.first {
            case ".Sh": title = nil
            case ".Ss":
                let words = line.dropFirst().joined(separator: " ")
                title = words
                options[words] = []
            case ".It":
                guard let title, line.dropFirst().starts(with: ["Fl", "Fl"]), line.count > 3 else { break }
                options[title]?.insert(String(line[3]))
            default: break
            }
        }
        return options
    }

    /// The full paths of the keys (`.It Ic name , name`) documented in nested lists.
    ///
    /// Only sections with a lowercase title count, because those titles are top-level keys.
    var keyPaths: Set<String> {
        var paths: Set<String> = []
        // The parent paths of each open list, and the paths of its last item.
        var section: String?
        var lists: [(above: [String], item: [String])] = []
        for line in lines {
            switch line.first {
            case ".Sh":
                section = line.dropFirst().first.map(String.init).flatMap { $0 == $0.lowercased() ? $0 : nil }
                if let section { paths.insert(section) }
            case ".Bl":
                lists.append((above: lists.last?.item ?? section.map { [$0] } ?? [], item: []))
            case ".El":
                _ = lists.popLast()
            case ".It" where line.dropFirst().first == "Ic":
                guard let above = lists.last?.above else { break }
                let names = line.dropFirst(2).filter { $0 != "," }
                let item = above.flatMap { path in names.map { "\(path).\($0)" } }
                lists[lists.count - 1].item = item
                paths.formUnion(item)
            default: break
            }
        }
        return paths
    }
}
