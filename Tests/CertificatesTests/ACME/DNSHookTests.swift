import Base
import Glibc
import Testing

@testable import Certificates

@Suite struct DNSHookTests {
    @Test func a_failure_is_seen_though_the_parent_process_had_SIGCHLD_ignored() throws {
        var template = Array("/tmp/apus-hook-XXXXXX".utf8CString)
        let directory = String(cString: try #require(mkdtemp(&template)))
        defer { _ = PrivateTemporaryDirectory.remove(directory) }
        let hook = "\(directory)/hook"
        try FileOperations.replaceAtomically(hook, with: Array("#!/bin/sh\necho no zone for $3\nexit 7\n".utf8))
        chmod(hook, 0o755)
        let challenge = ACMEOrderStateMachine.ChallengeResponse(name: "a.test", token: "t", keyAuthorization: "t.x")
        signal(SIGCHLD, SIG_IGN)
        let trouble = DNSChallengeHook.run(program: hook, action: "present", challenge: challenge)
        #expect(trouble == "\(hook) present: status 7: no zone for \(challenge.txtRecordValue)")
    }
}
