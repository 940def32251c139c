import HTTPWire
import NIOCore
import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets) struct ForwardAuthResponseTests {
    @Test(arguments: [
        ("Server: auth", "auth service returned 502"),
        ("Proxy-Status: lb; received-status=502", "auth service returned 502"),
        ("Proxy-Status: lb; error=connection_refused", "request to auth service failed: connection_refused"),
        ("proxy-status: cdn; error=dns_error; rcode=x", "request to auth service failed: dns_error"),
    ])
    func aProxyErrorIsNotAttributedToTheService(header: String, cause: String) {
        let bytes = ByteBuffer(string: "HTTP/1.1 502 Bad Gateway\r\n\(header)\r\nContent-Length: 0\r\n\r\n")
        #expect(ForwardAuthResponse(bytes, parser: HeadParser())?.rejectionReason == cause)
    }
}
