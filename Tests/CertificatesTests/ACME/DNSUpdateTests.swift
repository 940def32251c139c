import Base
import Testing

@testable import ApusConfiguration
@testable import Certificates

@Suite struct DNSUpdateTests {
    private func message(isRemoval: Bool) throws -> String {
        let secret = Array("MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=\n".utf8)
        let key = try #require(DNSUpdate.Key(name: "apus-key.", text: secret))
        let update = DNSUpdate(
            recordName: "_acme-challenge.www.example.com",
            txtValue: "some-text",
            isRemoval: isRemoval
        )
        return update.signedMessage(zone: "example.com", key: key, id: 0x1234, now: 1_797_968_583)
            .map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }

    /// The expected bytes were generated with dnspython.
    @Test func messages_match_those_of_dnspython() throws {
        let head = "123428000001000000010001076578616d706c6503636f6d0000060001"
        let record = "0f5f61636d652d6368616c6c656e676503777777c00c0010"
        let signature = "08617075732d6b65790000fa00ff00000000003d0b686d61632d7368613235360000006b2ad2c7012c0020"
        let added = "70cc6aa45fe0ce017006665bed501c5636170dc13815dcb3721ff2a3496386ff"
        let removed = "34d864d549d8380e38e74c115b147c97ed38a7d47c7effa4acff9840a0d848a7"
        let text = "000a09736f6d652d74657874"
        #expect(try message(isRemoval: false) == "\(head)\(record)000100000001\(text)\(signature)\(added)123400000000")
        #expect(try message(isRemoval: true) == "\(head)\(record)00fe00000000\(text)\(signature)\(removed)123400000000")
    }

    @Test func zones_go_from_the_longest_to_two_labels() {
        let update = DNSUpdate(recordName: "_acme-challenge.a.b.example.com.", txtValue: "", isRemoval: false)
        #expect(update.candidateZones.first == "_acme-challenge.a.b.example.com")
        #expect(update.candidateZones.dropFirst() == ["a.b.example.com", "b.example.com", "example.com"])
    }

    /// This happens when the challenge name is delegated with NS records.
    @Test func the_record_name_can_be_the_zone() throws {
        let key = try #require(DNSUpdate.Key(name: "k", text: Array("MDEy".utf8)))
        let update = DNSUpdate(recordName: "_acme-challenge.a.test", txtValue: "t", isRemoval: false)
        let message = update.signedMessage(zone: "_acme-challenge.a.test", key: key, id: 1, now: 1)
        // The header, the name with three labels, the type and the class; then the record, whose name points to the zone.
        let record = 12 + 24 + 4
        #expect(message[record..<record + 4] == [0xC0, 12, 0, 16])
    }

    /// The error responses are those that dnspython generates.
    @Test(arguments: [16, 17, 18]) func a_tsig_error_is_not_reported_as_a_wrong_zone(error: UInt8) {
        let name: [UInt8] = [1, 0x61, 4, 0x74, 0x65, 0x73, 0x74, 0]
        let head: [UInt8] = [0x12, 0x34, 0xA8, 9, 0, 1, 0, 0, 0, 0, 0, 1]
        let algorithm: [UInt8] = [11] + Array("hmac-sha256".utf8) + [0]
        func message(code: [UInt8]) -> [UInt8] {
            let content =
                algorithm + [0, 0, 1, 2, 3, 4, 1, 44, 0, UInt8(code.count)] + code + [0x12, 0x34, 0, error, 0, 0]
            return head + name + [0, 6, 0, 1] + [1, 0x6B, 0, 0, 250, 0, 255, 0, 0, 0, 0, 0, UInt8(content.count)]
                + content
        }
        #expect(DNSUpdate.parseResponse(message(code: []), id: 0x1234) == .badSignature(Int(error)))
        #expect(DNSUpdate.parseResponse(message(code: [1, 2, 3]), id: 0x1234) == .badSignature(Int(error)))
        for length in 12..<message(code: []).count {
            _ = DNSUpdate.parseResponse(Array(message(code: []).prefix(length)), id: 0x1234)
        }
    }

    @Test func records_are_created_at_the_cname_target() async {
        let challenge = ACMEOrderStateMachine.ChallengeResponse(name: "a.test", token: "t", keyAuthorization: "t.x")
        let server = ACMESettings.DNS.Server(address: .ip("127.0.0.1", port: 53), tsigKeyName: "k", tsigKeyFile: "/k")
        func recordName(_ aliases: [String: String]) async -> String {
            await DNSChallengeProvider(dnsSettings: .init(provider: .server(server)), resolveCNAME: { aliases[$0] })
                .recordName(
                    of: challenge
                )
        }
        #expect(await recordName([:]) == "_acme-challenge.a.test")
        #expect(await recordName(["_acme-challenge.a.test": "x.b.test", "x.b.test": "y.c.test"]) == "y.c.test")
        // A CNAME loop.
        #expect(await recordName(["_acme-challenge.a.test": "_acme-challenge.a.test"]) == "_acme-challenge.a.test")
    }

    @Test func response_codes_are_classified() {
        let head: [UInt8] = [0x12, 0x34, 0xA8]
        let rest = [UInt8](repeating: 0, count: 8)
        #expect(DNSUpdate.parseResponse(head + [0] + rest, id: 0x1234) == .done)
        #expect(DNSUpdate.parseResponse(head + [9] + rest, id: 0x1234) == .wrongZone)
        #expect(DNSUpdate.parseResponse(head + [5] + rest, id: 0x1234) == .refused(5))
        #expect(DNSUpdate.parseResponse(head + [0] + rest, id: 0x1235) == nil)
        #expect(DNSUpdate.parseResponse(head, id: 0x1234) == nil)
    }
}
