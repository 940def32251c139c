import Glibc
import Testing

@testable import TLS

@Suite struct TLSFileErrorTests {
    @Test func descriptor_exhaustion_has_a_specific_remedy() {
        #expect(
            TLSFileError.unreadable("a", errno: EMFILE).message.hasSuffix("files (LimitNOFILE= in its systemd unit)")
        )
        #expect(TLSFileError.unreadable("a", errno: ENOENT).message.hasSuffix("check the path"))
    }
}
