import Testing

@Suite("Words of the repository")
struct LanguageTests {
    private let tree = SourceTree.repository

    @Test("one concept has one word", arguments: Vocabulary.synonyms)
    func vocabularyIsKept(synonym: Vocabulary.Synonym) {
        // The list of synonyms itself names them, and files of other programs are read by their words.
        let others: Set<String> = ["TidyTests", "Fuzz", "Import", "ImportTests", "Kubernetes", "KubernetesTests"]
        let files = (tree.sources + tree.tests).filter {
            !others.contains($0.target) && Words.mayContain(synonym.phrase, in: $0.text)
        }
        #expect(lines(of: files) { Words.containsPhrase(synonym.phrase, in: $0) } == [], "say \(synonym.word)")
    }

    @Test("no file names a place of the machine it was written on")
    func noPathOfABuildMachine() {
        // In two parts, so that this file passes its own test.
        let buildPaths = ["/" + "work/", "/" + "root/", "/" + "tmp/scratch", "/" + "opt/swift", "/" + "home/"]
        let files = tree.all.filter { file in buildPaths.contains { Words.mayContain($0, in: file.text) } }
        #expect(lines(of: files) { line in buildPaths.contains { line.contains($0) } } == [])
    }

    @Test("nothing is left to be done in a comment")
    func noNotesToSelf() {
        let notes = ["TODO", "FIXME", "XXX", "HACK"]
        let files = tree.sources.filter { file in notes.contains { Words.mayContain($0, in: file.text) } }
        #expect(lines(of: files) { line in notes.contains { Words.contains($0, in: line) } } == [])
    }

    @Test(
        "type and file names use the terms of the glossary",
        arguments: [
            "Answer", "Book", "Desk", "Entrance", "Flaw", "Folder", "Keeper", "Lane", "Proof", "Refusal", "Shelf",
            "Surroundings",
        ]
    )
    func namesUseStandardTerms(word: String) {
        // RFC 1035 calls the records of a DNS response answers.
        let files = (tree.sources + tree.tests).filter { word != "Answer" || !$0.target.hasPrefix("Discovery") }
        #expect(files.map(\.path).filter { $0.contains(word) } == [])
        let keywords: Set<Substring> = ["actor", "class", "enum", "protocol", "struct", "typealias"]
        let declarations = lines(of: files.filter { Words.mayContain(word, in: $0.text) }) { line in
            let words = line.split(separator: " ")
            return zip(words, words.dropFirst()).contains { keywords.contains($0) && $1.contains(word) }
        }
        #expect(declarations == [])
    }

    private func lines(of files: [SourceTree.File], where isWrong: (String) -> Bool) -> [String] {
        files.flatMap { file in
            file.text.split(separator: "\n", omittingEmptySubsequences: false).enumerated()
                .filter { isWrong(String($0.element)) }
                .map { "\(file.path):\($0.offset + 1): \($0.element.drop(while: \.isWhitespace))" }
        }
    }
}

/// Words that other projects use for what the architecture names otherwise.
enum Vocabulary {
    /// A phrase and the word to say instead.
    struct Synonym: Sendable, CustomTestStringConvertible {
        var phrase: String
        var word: String
        var testDescription: String { phrase }
    }

    static let synonyms = [
        Synonym(phrase: "server pool", word: "pool"),
        Synonym(phrase: "server group", word: "pool"),
        Synonym(phrase: "host group", word: "pool"),
        Synonym(phrase: "target group", word: "pool"),
        Synonym(phrase: "backend group", word: "pool"),
        Synonym(phrase: "backend pool", word: "pool"),
        Synonym(phrase: "vhost", word: "route"),
        Synonym(phrase: "virtual host", word: "route"),
        Synonym(phrase: "virtual server", word: "listener"),
        Synonym(phrase: "real server", word: "backend"),
        Synonym(phrase: "origin server", word: "backend"),
        Synonym(phrase: "backend server", word: "backend"),
        Synonym(phrase: "worker node", word: "node"),
        Synonym(phrase: "cluster peer", word: "member"),
        Synonym(phrase: "peer node", word: "member"),
        Synonym(phrase: "blacklist", word: "blocklist"),
        Synonym(phrase: "whitelist", word: "allow"),
    ]
}
