import Base
import Glibc
import Testing

@testable import Certificates

@Suite("Certificate state files")
struct CertificateStateFileTests {
    /// Runs a test in a temporary directory.
    private func withDirectory(_ body: (_ path: String) throws -> Void) throws {
        var template = Array("/tmp/apus-certificates-XXXXXX".utf8CString)
        let path = String(cString: try #require(mkdtemp(&template)))
        defer { _ = PrivateTemporaryDirectory.remove(path) }
        try body(path)
    }

    private func record(_ subject: String) -> ReplicatedACMERecord {
        ReplicatedACMERecord(subject: subject, generation: 1, tieBreaker: 0, text: "{}")
    }

    @Test("a file round-trips, is private to its owner and is read by a renamed node")
    func files() throws {
        try self.withDirectory { directory in
            let file = CertificateStateFile(in: directory, nodeName: "lb/1")
            #expect(file.read().contents.records.isEmpty)
            #expect(file.write(CertificateStateFileContents(records: [self.record("a")])) == nil)
            var status = stat()
            #expect(stat("\(directory)/certificates-lb%2F1.txt", &status) == 0 && status.st_mode & 0o777 == 0o600)
            #expect(file.read().contents.records == [self.record("a")])
            let other = CertificateStateFile(in: directory, nodeName: "lb-2")
            #expect(other.read(adopting: ["certificates-lb%2F1.txt"]).contents.records == [self.record("a")])
        }
    }

    @Test("a corrupt file is moved aside, and one from a newer release is left alone")
    func damage() throws {
        try self.withDirectory { directory in
            let file = CertificateStateFile(in: directory, nodeName: "one")
            let path = "\(directory)/certificates-one.txt"
            try FileOperations.replaceAtomically(path, with: Array("apus certificates 1\nend 0 0\n".utf8))
            let found = file.read()
            #expect(found.errorMessage?.contains("damaged") == true && !found.isWriteProtected)
            #expect(access(path, F_OK) != 0 && access(path + ".damaged", F_OK) == 0)
            var later = CertificateStateFileContents(records: []).serializedBytes
            later.replaceSubrange(0..<4, with: Array("Apus".utf8))
            #expect(throws: StateFile.FormatError.damaged) { try CertificateStateFileContents(later) }
        }
    }
}
