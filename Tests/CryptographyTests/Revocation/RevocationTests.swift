import FoundationEssentials
import Testing

@testable import Cryptography

/// A root CA, an intermediate CA and two client certificates.
@Suite struct RevocationTests {
    /// The certificate of `CN=Root`.
    private static let root = """
        MIIBdTCCARugAwIBAgIUBcwB0TPpgSg3g0bbOV5XQfo0lBAwCgYIKoZIzj0EAwIwDzENMAsGA1UEAwwEUm9vdDAgFw0yNjEyMjMw\
        MjQzMjhaGA8yMTI2MTEyOTAyNDMyOFowDzENMAsGA1UEAwwEUm9vdDBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABBYlLe24J7EO\
        atq8QBO3DjTcHChzoowUlCWGWxDhcbjeWduYxS/hL2XWKd9TtUpZK8C5JHDNdhQnuO8Cd3vwLzyjUzBRMB0GA1UdDgQWBBQTUdNW\
        uNsXAwEWR3Yjkc/Gyy/T4TAfBgNVHSMEGDAWgBQTUdNWuNsXAwEWR3Yjkc/Gyy/T4TAPBgNVHRMBAf8EBTADAQH/MAoGCCqGSM49\
        BAMCA0gAMEUCIDu6NRm/bjFNYbGBjycWLjSdQUtODObPfTISt8mF9tItAiEA1mq9HqoRz629OeTOpiKNfNju0hbdpzr9yOBMBsMy\
        Dyg=
        """
    /// The intermediate `CN=Clients`, issued by the root.
    private static let clients = """
        MIIBdzCCAR6gAwIBAgIUftZbM44LtTh7EZmmLO3M4iuI8EEwCgYIKoZIzj0EAwIwDzENMAsGA1UEAwwEUm9vdDAgFw0yNjEyMjMw\
        MjQzMjhaGA8yMTI2MTEyOTAyNDMyOFowEjEQMA4GA1UEAwwHQ2xpZW50czBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABHpwRoqW\
        dpOngNQIxkfWS63MnvoU0dpiiDfyu/NrFrp6Wp9jqOFQsZkAPyh0BYQhTrQ5yMfBwdz7To50q7ErIOajUzBRMB0GA1UdDgQWBBT+\
        J+J1NauqJpIWfgGQZG6yffe8yDAfBgNVHSMEGDAWgBQTUdNWuNsXAwEWR3Yjkc/Gyy/T4TAPBgNVHRMBAf8EBTADAQH/MAoGCCqG\
        SM49BAMCA0cAMEQCIC4P6s8pfTiUCmuavm/LyD2WvsZ5xyJizff9zmVqTG+XAiBukgLtAbTlgARjVOcr0qv/q7lV8uGAis9+VZfP\
        n3mbaA==
        """
    /// A client certificate issued by the intermediate.
    private static let good = """
        MIIBcjCCARigAwIBAgIUWjYy/ZQ+KtdmAGq3WOm54RN+CfowCgYIKoZIzj0EAwIwEjEQMA4GA1UEAwwHQ2xpZW50czAgFw0yNjEy\
        MjMwMjQzMjhaGA8yMTI2MTEyOTAyNDMyOFowDzENMAsGA1UEAwwEZ29vZDBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABPZ6iIKb\
        h96da1GWWGzIBAXR71oajW2vJcXo5izpYyPWnNwa1H6qB1ufFtEHM9bf7q1G+riZQutyJfs448ZtNd2jTTBLMB0GA1UdDgQWBBSm\
        qewQU6OIx9DGQGMPJ4L2QaDzPTAfBgNVHSMEGDAWgBT+J+J1NauqJpIWfgGQZG6yffe8yDAJBgNVHRMEAjAAMAoGCCqGSM49BAMC\
        A0gAMEUCIQC266NawWZkxBsPwjs/zDZak+ttrKym/r/PurIgpV6SVwIgVakEh3YBsNQN206h77OhCVDw1k6fcYtoB1L/e52E13Q=
        """
    /// A revoked client certificate.
    private static let bad = """
        MIIBcDCCARegAwIBAgIUBpRO7pDk/iKEcH3NN+pu08TI/8cwCgYIKoZIzj0EAwIwEjEQMA4GA1UEAwwHQ2xpZW50czAgFw0yNjEy\
        MjMwMjQzMjhaGA8yMTI2MTEyOTAyNDMyOFowDjEMMAoGA1UEAwwDYmFkMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE0zWrFb1a\
        QG8+DbIZYdjm9ZNx/KBIgQLlajRux8687Z9vP4RTdy/rSgcv7ZynL1jWgp7RY2qMkLET44jiHpE5i6NNMEswHQYDVR0OBBYEFKa5\
        9V5dMyZuOxeryHlXS6Xvk/baMB8GA1UdIwQYMBaAFP4n4nU1q6omkhZ+AZBkbrJ997zIMAkGA1UdEwQCMAAwCgYIKoZIzj0EAwID\
        RwAwRAIgdqwJFMAKHx6BTj6WiZWt73Ic6pe5+xcq4pKlr0V4ml4CICZOuAriZfcA74HAKLUQL5vHxcCEjHN2L/U6nGxemFfK
        """
    /// The root's empty CRL.
    private static let rootList = """
        MIGVMD0wCgYIKoZIzj0EAwIwDzENMAsGA1UEAwwEUm9vdBcNMjYxMjIzMDI0MzI4WhgPMjEyNTA3MTcwMjQzMjhaMAoGCCqGSM49\
        BAMCA0gAMEUCIQCZ2IjICH6lG17cmTp+RZMlDJLFrhRUHX8TpJoOKE7WIQIgMYw/6HgbhUw0tjnOqy1/TEwXrgfiQ65Iz8z9rtI3\
        XtQ=
        """
    /// A later root CRL that revokes the intermediate.
    private static let rootListOfClients = """
        MIG+MGYwCgYIKoZIzj0EAwIwDzENMAsGA1UEAwwEUm9vdBcNMjYxMjIzMDI0MzI4WhgPMjEyNTA3MTcwMjQzMjhaMCcwJQIUftZb\
        M44LtTh7EZmmLO3M4iuI8EEXDTI2MTIyMzAyNDMyOFowCgYIKoZIzj0EAwIDSAAwRQIhAOLml+uec5xWrIChJg8kWsRlP3Dhwf2X\
        YVsDYYPUr/FnAiBO2FLSJBnAuACqDda5eJLhR/ccwMf2tYIt3/p77p8csA==
        """
    /// The intermediate's CRL, which revokes one client.
    private static let clientsList = """
        MIHBMGkwCgYIKoZIzj0EAwIwEjEQMA4GA1UEAwwHQ2xpZW50cxcNMjYxMjIzMDI0MzI4WhgPMjEyNTA3MTcwMjQzMjhaMCcwJQIU\
        BpRO7pDk/iKEcH3NN+pu08TI/8cXDTI2MTIyMzAyNDMyOFowCgYIKoZIzj0EAwIDSAAwRQIgNuyWl7X+Y76Lnf2kbbh43HyDiUFK\
        JWYCbJoO0C0xQzECIQDo8MmA/fU8Xh22hrI5dzgtPP9tozKYrIYT4KQNjJUJjA==
        """
    /// An earlier CRL that expired in 2021.
    private static let oldList = """
        MIGVMD4wCgYIKoZIzj0EAwIwEjEQMA4GA1UEAwwHQ2xpZW50cxcNMjAwMTAxMDAwMDAwWhcNMjEwMTAxMDAwMDAwWjAKBggqhkjO\
        PQQDAgNHADBEAiA/S/fOgspNjNE0oDFZkTLeWLDmo6QKO52YT3YPUl3cBwIgNQYJkmrdZroX7Ajw+iTpTdW/OwChinjrCc4EJ4uN\
        fA8=
        """
    /// A CRL with a forged signature.
    private static let forgedList = """
        MIGVMD4wCgYIKoZIzj0EAwIwEjEQMA4GA1UEAwwHQ2xpZW50cxcNMjAwMTAxMDAwMDAwWhcNMjEwMTAxMDAwMDAwWjAKBggqhkjO\
        PQQDAgNHADBEAiA/S/fOgspNjNE0oDFZkTLeWLDmo6QKO52YT3YPUl3cBwIgNQYJkmrdZroX7Ajw+iTpTdW/OwChinjrCc4EJ4uM\
        fA8=
        """

    private static func bytes(_ text: String) -> [UInt8] { Data(base64Encoded: text).map { Array($0) } ?? [] }

    private static func file(_ lists: String...) -> [UInt8] {
        Array(lists.map { "-----BEGIN X509 CRL-----\n\($0)\n-----END X509 CRL-----\n" }.joined().utf8)
    }

    private static let now = 1_800_000_000
    private static let both = [root, clients].map(bytes)

    @Test func revoked_and_uncovered_certificates_are_rejected() throws {
        let lists = try CRLStore(Self.file(Self.rootList, Self.clientsList), of: Self.both)
        #expect(lists.passesRevocationCheck(Self.bytes(Self.good), now: Self.now))
        #expect(!lists.passesRevocationCheck(Self.bytes(Self.bad), now: Self.now))
        #expect(!lists.passesRevocationCheck([1, 2, 3], now: Self.now))
        let ofRoot = try CRLStore(Self.file(Self.rootList), of: Self.both)
        #expect(!ofRoot.passesRevocationCheck(Self.bytes(Self.good), now: Self.now))
        #expect(ofRoot.caStatuses.map { $0.nextUpdate == nil } == [false, true])
    }

    @Test func a_parent_CA_without_a_CRL_is_skipped() throws {
        let lists = try CRLStore(Self.file(Self.clientsList), of: Self.both)
        #expect(lists.passesRevocationCheck(Self.bytes(Self.good), now: Self.now))
        #expect(!lists.passesRevocationCheck(Self.bytes(Self.bad), now: Self.now))
        // Certificates presented directly under the root are still rejected.
        #expect(!lists.passesRevocationCheck(Self.bytes(Self.clients), now: Self.now))
        #expect(lists.caStatuses.map(\.skipsRevocationCheck) == [true, false])
        #expect(lists.caStatuses.map { $0.nextUpdate == nil } == [true, false])
        // A root that is not configured is not checked.
        let alone = try CRLStore(Self.bytes(Self.clientsList), of: [Self.bytes(Self.clients)])
        #expect(alone.passesRevocationCheck(Self.bytes(Self.good), now: Self.now))
        #expect(!alone.passesRevocationCheck(Self.bytes(Self.bad), now: Self.now))
    }

    @Test func revoking_a_CA_rejects_its_clients() throws {
        let lists = try CRLStore(Self.file(Self.rootListOfClients, Self.clientsList), of: Self.both)
        #expect(!lists.passesRevocationCheck(Self.bytes(Self.good), now: Self.now))
    }

    @Test func a_CRL_expires_at_next_update() throws {
        let lists = try CRLStore(Self.file(Self.rootList, Self.oldList), of: Self.both)
        let end = 1_609_459_200
        #expect(lists.caStatuses.map(\.name) == ["CN=Root", "CN=Clients"] && lists.caStatuses.last?.nextUpdate == end)
        #expect(
            lists.passesRevocationCheck(Self.bytes(Self.good), now: end)
                && !lists.passesRevocationCheck(Self.bytes(Self.good), now: end + 1)
        )
        // All of a CA's CRLs apply.
        let three = try CRLStore(Self.file(Self.rootList, Self.clientsList, Self.oldList), of: Self.both)
        #expect(three.passesRevocationCheck(Self.bytes(Self.good), now: Self.now))
        #expect(!three.passesRevocationCheck(Self.bytes(Self.bad), now: Self.now))
        #expect(three.entriesDigest != lists.entriesDigest)
    }

    @Test func a_CRL_from_an_unknown_signer_is_rejected() {
        func loadError(_ file: [UInt8], of caCertificates: [[UInt8]] = Self.both) -> CRLStore.LoadError? {
            do throws(CRLStore.LoadError) {
                _ = try CRLStore(file, of: caCertificates)
                return nil
            } catch { return error }
        }
        #expect(loadError(Self.file(Self.forgedList)) == .unknownIssuer("CN=Clients"))
        #expect(loadError(Self.file(Self.clientsList), of: [Self.bytes(Self.root)]) == .unknownIssuer("CN=Clients"))
        for nothing in [[], Array("none".utf8), Self.bytes(Self.root), Self.file("AAAA")] {
            #expect(loadError(nothing) == .invalidCRL)
        }
    }

    @Test func text_before_a_PEM_block_may_start_with_a_zero() throws {
        let lists = try CRLStore(Array("01 March\n".utf8) + Self.file(Self.clientsList), of: Self.both)
        #expect(lists.passesRevocationCheck(Self.bytes(Self.good), now: Self.now))
    }
}
