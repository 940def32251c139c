import Statistics
import Testing

@testable import Proxy

@Suite struct RecordedPathTests {
    @Test(arguments: [
        ("/a;jsessionid=secret", "/a;jsessionid=REDACTED"), ("/a;color=red", "/a;color=red"),
        ("/login/eyJhbGciOiJIUzI1NiJ9.eyJ\(String(repeating: "a", count: 300)).signature", "/login/REDACTED"),
    ])
    func tailAndTopListsHaveNoSecrets(path: String, recorded: String) throws {
        let node = try ProxyHarness("")
        defer { node.end() }
        let sampler = LiveRequestSampler(RequestTailFilter())
        node.worker.requestRecorder.liveSamplers = [sampler]
        try node.client().send("GET \(path) HTTP/1.1\r\nHost: a\r\n\r\n")
        node.settle()
        try #require(try node.accept()).send("HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n")
        node.settle()
        let top = node.worker.requestRecorder.takeTopTraffic()
        #expect(sampler.takeSample().requests.map(\.path) == [recorded])
        #expect(top.paths.countsByItem == ["a\(recorded)": 1] && top.failures.countsByItem == ["404 a\(recorded)": 1])
    }
}
