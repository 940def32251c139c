import Gossip
import TestSupport
import Testing

@Suite("Key file")
struct ClusterKeyFileTests {
    private typealias Support = SealingSupport

    private static let file = "cluster.key"
    private static let first = newText(1)
    private static let second = newText(2)

    private static func newText(_ seed: UInt64) -> String {
        var generator = Support.Generator(seed: seed)
        return ClusterKey.generateBase64(using: &generator)
    }

    private func read(_ text: String) throws(KeyFileError) -> KeyRing {
        try ClusterKeyFile.parse(Array(text.utf8), fileName: Self.file)
    }

    private func issues(_ text: String) -> [KeyFileError.Issue] {
        do throws(KeyFileError) {
            _ = try read(text)
            return []
        } catch {
            return error.issues
        }
    }

    @Test("generated keys parse and are distinct")
    func readsNewKeys() throws {
        var generator = Support.Generator(seed: 7)
        let texts = (0..<16).map { _ in ClusterKey.generateBase64(using: &generator) }
        #expect(texts.allSatisfy { $0.utf8.count == 44 && $0.hasSuffix("=") })
        let ring = try read(texts.joined(separator: "\n"))
        #expect(ring.keys.count == 16)
        #expect(Set(ring.keys.map(\.id)).count == 16)
    }

    @Test(
        "blank lines, comments and CRLF line endings are ignored",
        arguments: [
            "\(first)\n\(second)", "\(first)\n\(second)\n", "# sealing\n\(first)\n\n# old\n\(second)\n",
            "\(first)\r\n\(second)\r\n", "  \(first)\t# since May\n\t\(second)  #old", "\(first)#\n\(second)# \(first)",
        ]
    )
    func readsForms(text: String) throws {
        let ring = try read(text)
        #expect(try ring.keys == [read(Self.first).sealingKey, read(Self.second).sealingKey])
    }

    @Test("a key is decoded from base64")
    func readsBytes() throws {
        let ring = try read("AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=")
        #expect(try ring.sealingKey == Support.key(0))
    }

    @Test("each error reports its line")
    func reportsLineNumbers() {
        let many = (0..<17).map { Self.newText($0) }.joined(separator: "\n")
        let zeros = String(repeating: "A", count: 43) + "="
        let cases: [(String, [KeyFileError.Issue])] = [
            ("", [.init(line: nil, problem: .noKey)]),
            ("# nothing\n\n", [.init(line: nil, problem: .noKey)]),
            ("secret\n", [.init(line: 1, problem: .notBase64(characters: 6))]),
            ("\n\(Self.first.dropLast())\n", [.init(line: 2, problem: .notBase64(characters: 43))]),
            ("\(Self.first) \(Self.second)", [.init(line: 1, problem: .notBase64(characters: 89))]),
            ("QUJD\n", [.init(line: 1, problem: .wrongSize(bytes: 3))]),
            ("\(zeros)\n", [.init(line: 1, problem: .weakKey)]),
            ("\(Self.first)\n# x\n\(Self.first)\n", [.init(line: 3, problem: .duplicate(1))]),
            (many, [.init(line: 17, problem: .tooManyKeys)]),
            (
                "QUJD\n\(Self.first)\nnot base64\n",
                [.init(line: 1, problem: .wrongSize(bytes: 3)), .init(line: 3, problem: .notBase64(characters: 10))]
            ),
            (String(repeating: "#", count: 65_537), [.init(line: nil, problem: .tooLarge)]),
        ]
        for (text, expected) in cases {
            #expect(issues(text) == expected, "\(text.prefix(60))")
        }
    }

    @Test("base64 with nonzero trailing bits is rejected")
    func rejectsNonCanonicalBase64() {
        let spelling = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh9="
        #expect(issues(spelling) == [.init(line: 1, problem: .notBase64(characters: 44))])
    }

    @Test("errors give the location, problem and remedy, but never a key")
    func errorMessages() {
        let text = "# keys\nQUJD\n\(Self.first)\n\(Self.first)\n\(Self.second.dropLast(2))\n"
        do throws(KeyFileError) {
            _ = try read(text)
            Issue.record("the file was read")
        } catch {
            let lines = error.description.split(separator: "\n").map(String.init)
            #expect(
                lines == [
                    "cluster.key:2: error: key must be 32 bytes, got 3; generate a key with `apus keygen`",
                    "cluster.key:4: error: duplicate of the key on line 3; keep one, and list the active key first",
                    "cluster.key:5: error: invalid base64 (42 characters); generate a key with `apus keygen`",
                ]
            )
            #expect(!error.description.contains(Self.first.prefix(8)))
            #expect(!error.description.contains(Self.second.prefix(8)))
        }
    }

    @Test("a mutated file yields keys, or errors that leak no key")
    func mutationFuzz() async throws {
        let lines = [Self.first, Self.second, "# \(Self.first)", "", "  ", "QUJD", Self.newText(3) + " # old"]
        var read = 0
        try await checkProperty(2_000) { inputGenerator in
            var text = (0..<inputGenerator.below(6)).map { _ in inputGenerator.element(lines) }.joined(
                separator: inputGenerator.element(["\n", "\r\n"])
            )
            if inputGenerator.chance(60) {
                text = inputGenerator.mutated(text, pieces: ["\n", "#", "=", " ", "\0", "+"])
            }
            do throws(KeyFileError) {
                let ring = try self.read(text)
                read += 1
                guard (1...KeyRing.maxKeys).contains(ring.keys.count) else {
                    throw KeyFileError(file: "none", issues: [])
                }
            } catch {
                let lineEnd = UInt8(ascii: text.utf8.contains(10) ? "\n" : "\r")
                let count = text.utf8.split(separator: lineEnd, omittingEmptySubsequences: false).count
                try #require(!error.issues.isEmpty && error.issues.allSatisfy { (1...count).contains($0.line ?? 1) })
                for key in [Self.first, Self.second] { try #require(!error.description.contains(key.prefix(8))) }
            }
        }
        if FuzzSettings.triesAllSeeds { #expect(read > 100, "there are good ones") }
    }
}
