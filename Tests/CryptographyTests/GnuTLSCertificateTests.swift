import FoundationEssentials
import Testing

@testable import Cryptography

@Suite struct GnuTLSCertificateTests {
    /// GnuTLS rejects the hour 27 after it has located the names; AddressSanitizer detects a later access to them.
    @Test func invalidTimeIsRejectedWithoutReadingFreedMemory() throws {
        let encoded = """
            MIIBVTCCAQegAwIBAgIUM3bmMFy2EBFfuISoEHOyiayxxqUwBQYDK2VwMCAxDTALBgNVBAoMBFRlc3QxDzANBgNVBAMMBmEudGVz\
            dDAeFw0wMDAyMTcyNzEzNTJaFw0yNzAxMjcwMjM4NTVaMCAxDTALBgNVBAoMBFRlc3QxDzANBgNVBAMMBmEudGVzdDAqMAUGAytl\
            cAMhAMM0hkEvyVzIXxpxFG+Qn9GP/SxyqiyLa4CUyCHxqcbso1MwUTAdBgNVHQ4EFgQUqh0e2xLp0MjC4b+TgEbvBTl5hrIwHwYD\
            VR0jBBgwFoAUqh0e2xLp0MjC4b+TgEbvBTl5hrIwDwYDVR0TAQH/BAUwAwEB/zAFBgMrZXADQQAKsQPUZXkBvPgcXanLbFRaAWrb\
            zeLpnO1rc0cnYcA7KIKOak+qyYYRRfiJjhqUv4R87Ro2dUv2ki5IeZjpy0kG
            """
        #expect(GnuTLSCertificate(der: Array(try #require(Data(base64Encoded: encoded)))) == nil)
    }
}
