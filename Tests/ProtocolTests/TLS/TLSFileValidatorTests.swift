import ApusConfiguration
import ConfigurationReader
import Glibc
import Node
import TestTraits
import Testing

@testable import Certificates
@testable import Harness
@testable import TLS

/// The diagnostics of `apus check` for certificates and keys.
@Suite("Checks of TLS files", .sockets, DedicatedThreadsTrait.blocking)
struct TLSFileValidatorTests {
    /// Runs with a good certificate.
    private func issued(_ body: (OpenSSLTestCA, OpenSSLTestCA.Issued) throws -> Void) throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        try body(testCA, try testCA.issue("a", "DNS:a.example"))
    }

    private func problems(_ file: ReferencedFile, strict: Bool = true, days: Int = 0) -> [ReferencedFileDiagnostic] {
        TLSFileValidator.problems(of: file, now: Int(time(nil)) + days * 86_400, isStrict: strict)
    }

    @Test("concatenated PEM files are read, except for comments")
    func untidyPEM() throws {
        try issued { testCA, issued in
            let clean = try PrivateDirectory.text(at: issued.certificate)
            let files: [(text: String, count: Int)] = [
                (clean + "  " + clean.replacing("\n", with: "\n  "), 2),
                (String(repeating: "\u{FEFF}" + clean.replacing("\n", with: "\r\n"), count: 2), 2),
                (String(clean.dropLast()) + clean, 2), (String(clean.dropLast()) + "\u{FEFF}" + clean, 2),
                (String(clean.dropLast()) + "subject=CN = a\n" + clean, 2),
                (clean + "# " + clean, 1),
            ]
            for file in files {
                let path = try testCA.directory.write("untidy.pem", file.text)
                #expect(try TLSIdentity.readChain(of: path).count == file.count)
            }
        }
    }

    @Test("a chain is rejected if one of its blocks would be skipped")
    func malformedPEM() throws {
        try issued { _, issued in
            let clean = try PrivateDirectory.text(at: issued.certificate)
            let utf16 = Array("\u{FEFF}\(clean)".utf16).withUnsafeBytes { Array($0) }
            let texts = [
                clean + clean.replacing("\n", with: " "),
                clean + clean.replacing("-----BEGIN", with: "\u{2014}BEGIN"),
            ]
            #expect(try PEMText(utf16, file: "a").certificates().count == 1)
            let ascii = Array(String(repeating: clean, count: 2).utf8)
            for bytes in texts.map({ Array($0.utf8) }) + [ascii + utf16, utf16 + ascii] {
                #expect(throws: TLSFileError.self) { try PEMText(bytes, file: "a").certificates() }
            }
        }
    }

    @Test("valid files have no problems")
    func good() throws {
        try issued { testCA, issued in
            #expect(problems(.certificate(issued.certificate)) == [])
            #expect(problems(.key(issued.key, certificate: issued.certificate)) == [])
            #expect(problems(.caFile(testCA.certificate)) == [])
        }
    }

    @Test("an expired or premature certificate is an error in a check and a warning at startup")
    func times() throws {
        try issued { testCA, issued in
            for (days, words) in [(6, "expired on "), (-1, "is not valid before ")] {
                let found = problems(.certificate(issued.certificate), days: days)
                #expect(found.count == 1 && found.first?.isWarning == false)
                #expect(found.first?.message.hasPrefix("\(issued.certificate): \(words)20") == true, "\(found)")
                #expect(problems(.certificate(issued.certificate), strict: false, days: days).first?.isWarning == true)
            }
            #expect(problems(.caFile(testCA.certificate), days: 11).first?.isWarning == true)
        }
    }

    @Test("all certificates in a file and their order are checked")
    func chains() throws {
        let other = try OpenSSLTestCA("Another")
        defer { other.remove() }
        try issued { testCA, issued in
            let leaf = try testCA.directory.text(of: "a.pem")
            let (issuer, otherIssuer) = (
                try testCA.directory.text(of: "ca.pem"), try other.directory.text(of: "ca.pem")
            )
            func problemsOf(_ text: String, days: Int = 0) throws -> [ReferencedFileDiagnostic] {
                problems(.certificate(try testCA.directory.write("chain", text)), days: days)
            }
            let path = "\(testCA.directory.path)/chain"
            #expect(try problemsOf(leaf + issuer) == [])
            let late = try problemsOf(leaf + issuer, days: 11)
            #expect(late.count == 2 && late.allSatisfy { !$0.isWarning })
            let second = "\(path): certificate 2 of 2 (Test Authority): expired on 20"
            #expect(late.last?.message.hasPrefix(second) == true, "\(late)")
            let turned = try problemsOf(issuer + leaf)
            #expect(turned.count == 1 && turned.first?.isWarning == false)
            let order = "\(path): wrong chain order: certificate 2 (a) must be the first"
            #expect(turned.first?.message.hasPrefix(order) == true, "\(turned)")
            let wrongIssuer = try problemsOf(leaf + otherIssuer)
            #expect(wrongIssuer.count == 1 && wrongIssuer.first?.isWarning == true)
            #expect(wrongIssuer.first?.message.contains("2 (Another) did not issue the one before it") == true)
            let bundle = try testCA.directory.write("bundle", issuer + otherIssuer)
            #expect(problems(.caFile(bundle)) == [])
            let old = problems(.caFile(bundle), days: 11)
            #expect(old.count == 2 && old.allSatisfy { $0.isWarning })
        }
    }

    @Test("beside a valid root, an expired intermediate is reported, but no expired root")
    func bundle() throws {
        let valid = try OpenSSLTestCA(days: 100)
        let all = [try OpenSSLTestCA("Old"), valid, try OpenSSLTestCA("Intermediate", under: valid)]
        defer { for authority in all { authority.remove() } }
        let bundle = try valid.directory.write("bundle", all.map { try $0.directory.text(of: "ca.pem") }.joined())
        #expect(problems(.caFile(bundle), days: 11).map { $0.message.contains("Intermediate") } == [true])
    }

    @Test("an unreadable or invalid file is reported with a remedy")
    func unusable() throws {
        try issued { testCA, issued in
            let none = "\(testCA.directory.path)/none"
            for file in [
                ReferencedFile.certificate(none), .key(none, certificate: issued.certificate), .caFile(none),
            ] {
                #expect(
                    problems(file)
                        == [
                            ReferencedFileDiagnostic(
                                "\(none): cannot be read: No such file or directory; check the path"
                            )
                        ]
                )
            }
            #expect(problems(.certificate(issued.key)).first?.message.contains("contains no PEM certificate") == true)
            let mixedUp = problems(.key(issued.certificate, certificate: issued.certificate))
            #expect(mixedUp.first?.message.contains("contains no readable PEM private key") == true)
            let directory = problems(.certificate(testCA.directory.path))
            #expect(directory.first?.message.hasSuffix("is not a regular file; check the path") == true)
            let pipe = "\(testCA.directory.path)/pipe"
            try #require(mkfifo(pipe, 0o600) == 0)
            for path in [pipe, "/dev/zero"] {
                for file in [ReferencedFile.certificate(path), .key(path, certificate: path), .caFile(path)] {
                    #expect(
                        problems(file) == [ReferencedFileDiagnostic("\(path): is not a regular file; check the path")]
                    )
                }
            }
            let sealed = "\(testCA.directory.path)/sealed.key"
            _ = try ExternalProgram(
                "openssl",
                "ec",
                "-in",
                issued.key,
                "-out",
                sealed,
                "-aes256",
                "-passout",
                "pass:secret"
            ).waitForExit()
            let locked = problems(.key(sealed, certificate: issued.certificate))
            #expect(locked.first?.message.hasSuffix("use one without a passphrase") == true)
            let large = try testCA.directory.write("large", String(repeating: "x", count: 2 << 20))
            #expect(problems(.certificate(large)).first?.message.hasSuffix("use a smaller file") == true)
        }
    }

    @Test("a mismatched key is reported")
    func mismatch() throws {
        try issued { testCA, issued in
            let other = try testCA.issue("b", "DNS:b.example")
            let found = problems(.key(other.key, certificate: issued.certificate))
            let text = "does not match the certificate in \(issued.certificate); use that certificate's private key"
            #expect(found == [ReferencedFileDiagnostic("\(other.key): \(text)")])
        }
    }

    @Test("a world-readable key causes a warning")
    func openKey() throws {
        try issued { _, issued in
            chmod(issued.key, 0o644)
            let found = problems(.key(issued.key, certificate: issued.certificate))
            #expect(found.count == 1 && found.first?.isWarning == true)
            #expect(found.first?.message.contains("chmod o-r") == true)
            chmod(issued.key, 0o640)
            #expect(problems(.key(issued.key, certificate: issued.certificate)) == [])
        }
    }

    @Test("errors are reported at their location in the configuration")
    func errorLocations() throws {
        try issued { testCA, issued in
            let other = try testCA.issue("b", "DNS:b.example")
            let yaml = """
                listeners:
                  web:
                    address: "127.0.0.1:0"
                    pool: main
                    tls:
                      certificates:
                        - certificate: \(issued.certificate)
                          key: \(other.key)
                pools:
                  main: {backends: ["127.0.0.1:80"], tls: {ca: /nonexistent}}
                """
            do throws(ConfigurationErrors) {
                _ = try Configuration.load(
                    yaml: yaml,
                    file: "a.yaml",
                    checkRegex: Node.regularExpressionError,
                    checkFile: { Node.validateFile($0, isStrict: true) }
                )
                Issue.record("nothing is told")
            } catch {
                let reported = error.errors.map(\.description)
                guard reported.count == 2 else {
                    Issue.record("not two faults: \(reported)")
                    return
                }
                #expect(
                    reported[0].hasPrefix(
                        "a.yaml:8:16: error: listeners.web.tls.certificates[0].key: \(other.key): does not"
                    )
                )
                #expect(reported[1].hasPrefix("a.yaml:10:48: error: pools.main.tls.ca: /nonexistent: cannot be read"))
            }
        }
    }

    @Test("the content and mode of shared key files are checked")
    func sharedKeys() throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        func reported(_ path: String) -> [ReferencedFileDiagnostic] {
            Node.validateFile(.sharedKeys(path), isStrict: true)
        }
        let file = try directory.write("keys", "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n")
        #expect(chmod(file, 0o640) == 0)
        #expect(reported(file).isEmpty)
        #expect(chmod(file, 0o644) == 0)
        #expect(
            reported(file) == [
                ReferencedFileDiagnostic(
                    "\(file): the key file is world-readable; run chmod o-r on it",
                    isWarning: true
                )
            ]
        )
        _ = try directory.write("keys", "no key\n")
        let errors = reported(file)
        #expect(errors.map(\.isWarning) == [false] && errors[0].message.hasPrefix("\(file):1: invalid base64"))
        #expect(reported("/nonexistent")[0].message.contains("No such file"))
        let remedy = "; use a file generated by `apus keygen`"
        #expect(
            reported(directory.path) == [
                ReferencedFileDiagnostic("\(directory.path): cannot be read: it is a directory\(remedy)")
            ]
        )
        let pipe = "\(directory.path)/pipe"
        try #require(mkfifo(pipe, 0o600) == 0)
        let silence = "it is a pipe with no writer"
        #expect(reported(pipe) == [ReferencedFileDiagnostic("\(pipe): cannot be read: \(silence)\(remedy)")])
    }
}
