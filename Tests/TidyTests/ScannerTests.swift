import Testing

@Suite("The tidy tests' own scanners")
struct ScannerTests {
    @Test("comments and literals are blanked, interpolated code is kept")
    func scrubbing() {
        let text = SwiftText(
            ##"""
            let a = "x // y" // note
            /* outer /* inner */ still */ let b = 1
            let c = "sum \(f("}")!) end" + #"raw " \( \#(g()) "#
            """##
        )
        #expect(text.code[0].split(separator: " ").joined(separator: " ") == "let a =")
        #expect(text.code[1].split(separator: " ").joined(separator: " ") == "let b = 1")
        #expect(text.code[2].split(separator: " ").joined(separator: " ") == "let c = (f( )!) + (g())")
        #expect(zip(text.lines, text.code).allSatisfy { $0.utf8.count == $1.utf8.count })
    }

    @Test("multi-line literals keep their lines and end at their own quotes")
    func multiLineLiterals() {
        let quotes = "\"\"\""
        let text = SwiftText("let a = \(quotes)\n  func no() {\n  \"\n  \(quotes)\nfunc yes() {}\n")
        #expect(text.lines.count == 5)
        #expect(Token.tokens(of: text.code).map(\.text) == ["let", "a", "=", "func", "yes", "(", ")", "{", "}"])
    }

    @Test("a file exposes its top-level declarations and extension members")
    func declarations() {
        let text = SwiftText(
            """
            package struct A { let inner = 1 }
            func b(c: Int) { let d = { 1 } }
            extension E {
                static func f() { let g = 1 }
                enum H { case i }
            }
            """
        )
        let found = DeadFiles.declarations(in: Token.tokens(of: text.code))
        #expect(found == DeadFiles.Declarations(names: ["A", "b", "f", "H"], isUsedImplicitly: false))
    }

    @Test(
        "entry points, conformances, initializers and operators count as used",
        arguments: [
            "@main struct A {}", "extension A: B {}", "extension A { init(b: Int) {} }",
            "extension A { static func == (a: A, b: A) -> Bool { true } }", "func + (a: A, b: A) -> A { a }",
            #"extension A { static let b = "\(c)"; init() {} }"#,
        ]
    )
    func unnamed(code: String) {
        #expect(DeadFiles.declarations(in: Token.tokens(of: SwiftText(code).code)).isUsedImplicitly)
    }

    @Test("imports are read with attributes, access and kind")
    func imports() {
        let text = SwiftText(
            """
            import A
            package import B
            @testable import C
            private import struct D.Inner
            // import E
            let important = 1
            """
        )
        #expect(Imports.modules(of: text).map(\.name) == ["A", "B", "C", "D"])
    }

    @Test(
        "all forms of force unwrapping are detected",
        arguments: ["a!", "f()!", "x[0]!.y", "try! f()", "a as! B", "var a: Int!", "a?!", "g<A>!"]
    )
    func force(line: String) {
        #expect(CodeRules.forces(line))
    }

    @Test(
        "negation and inequality are not force unwrapping",
        arguments: ["!a", "a != b", "f(!a)", "a!=b", "[!x]", "if !y {"]
    )
    func noForce(line: String) {
        #expect(!CodeRules.forces(line))
    }

    @Test("random calls are flagged unless they pass a generator")
    func randomness() {
        #expect(CodeRules.drawsUnseeded("let a = Int.random(in: 0..<3)"))
        #expect(CodeRules.drawsUnseeded("a.shuffle()"))
        #expect(!CodeRules.drawsUnseeded("let a = Int.random(in: 0..<3, using: &generator)"))
        #expect(!CodeRules.drawsUnseeded("let a = Algorithm.random"))
    }

    @Test(
        "phrases are found however they are joined",
        arguments: ["real server", "realServer", "REAL_SERVERS", "a Real-server.", "real servers' room"]
    )
    func phrases(line: String) {
        #expect(Words.containsPhrase("real server", in: line))
    }

    @Test(
        "phrases do not match inside other words",
        arguments: ["unreal server", "real serverless", "server real", "real"]
    )
    func noPhrases(line: String) {
        #expect(!Words.containsPhrase("real server", in: line))
    }

    @Test("calls are found as whole words")
    func wholeWords() {
        #expect(Words.contains("print(", in: "  print(a)"))
        #expect(!Words.contains("print(", in: "fingerprint(a)"))
        #expect(!Words.contains("case", in: "lowercased"))
    }
}
