import HTTPWire
import TestSupport
import Testing

@testable import Routing

struct RequestHeaderLookupTests {
    @Test("A client cannot supply a TLS pseudo-header", arguments: ["apus-tls-subject", "Apus-TLS-Subject"])
    func forgedPseudoHeader(name: String) {
        let isFound = Sample.withRequest(headers: ["\(name): CN=admin"]) { parser, bytes in
            RequestHeaderLookup(name).hasValue(in: RequestView(parser, bytes)) { _ in true }
        }
        #expect(isFound == false)
    }
}
