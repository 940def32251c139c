import Base
import Glibc
import Testing

@testable import Certificates

@Suite struct DNSHookTests {
    @Test func a_failure_is_seen_though_the_parent_process_had_SIGCHLD_ignored() throws {
        var template = Array("/tmp/apus-hook-XXXXXX".utf8CString)
        let directory = String(cString: try #require(mkdtemp(&template)))
        defer { _ = PrivateDirectory.remove(directory) }
        let hook = "\(directory)/hook"
        try FileOperations.replace(hook, with: Array("#!/bin/sh\necho no zone for $3\nexit 7\n".utf8))
        chmod(hook, 0o755)
        let proof = ACMEOrderMachine.ChallengeResponse(name: "a.test", token: "t", keyAuthorization: "t.x")
        signal(SIGCHLD, SIG_IGN)
        let trouble = DNSHook.run(hook, "present", proof)
        #expect(trouble == "\(hook) present: status 7: no zone for \(proof.txtRecordValue)")
    }
}
