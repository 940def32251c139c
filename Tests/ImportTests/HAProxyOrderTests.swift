import ApusConfiguration
import Testing

@testable import Import

/// Which rules of HAProxy a request meets, and in which order.
@Suite("Order of HAProxy's rules") struct HAProxyOrderTests {
    private static let server = "server a 10.0.0.1:80"

    @Test("METH_GET holds for HEAD, too")
    func head() throws {
        let yaml = try site("http-request deny if METH_GET").yaml
        #expect(yaml.contains("- match: {methods: [GET, HEAD]}\n        respond: {status: 403}"), "\(yaml)")
    }
}
