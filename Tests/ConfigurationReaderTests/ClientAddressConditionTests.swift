import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct ClientAddressConditionTests {
    private let office = AddressRange.network(bytes: [10, 0, 0, 0], prefix: 8)

    @Test(arguments: [
        ("10.0.0.0/8", false), ("[10.0.0.0/8]", false), ("{not: 10.0.0.0/8}", true), ("{not: [10.0.0.0/8]}", true),
    ])
    func allProtocolsSupportClientMatch(text: String, isNegated: Bool) throws {
        let expected = Route.Client(ranges: [self.office], isNegated: isNegated)
        let web = try load(Sample.routes("- {match: {client: \(text)}, pool: api}")).listeners[0]
        #expect(web.routes.map(\.match.clientAddress) == [expected])
        let routes = "routes: [{match: {client: \(text)}, pool: api}, {pool: api}]"
        func listener(_ kind: String) throws -> Listener {
            let yaml = Sample.pools + "listeners:\n  l: {address: 0.0.0.0:1, protocol: \(kind), \(routes)}\n"
            return try load(yaml).listeners[0]
        }
        #expect(try listener("tcp").tcpRoutes?.map(\.clientAddress) == [expected, nil])
        #expect(try listener("udp").routes.map(\.match.clientAddress) == [expected, nil])
    }

    @Test func reportsErrors() {
        let route = "listeners.web.routes[0].match.client"
        let errorCases = [
            "x":
                "8:26: error: \(route): must be a network such as 10.0.0.0/8 or 2001:db8::/32, an address, or unix, got x",
            "{not: []}": "8:32: error: \(route).not: must be a list of networks such as 10.0.0.0/8, got an empty list",
            "{nor: 10.0.0.1}": "8:27: error: \(route).nor: unknown key; did you mean \"not\"?",
        ]
        for (text, errorCase) in errorCases {
            #expect(
                failures(of: Sample.routes("- {match: {client: \(text)}, pool: api}")).contains(
                    "apus.yaml:\(errorCase)"
                )
            )
        }
    }
}
