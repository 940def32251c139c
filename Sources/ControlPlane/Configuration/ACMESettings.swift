package import Base

/// The `certificates` section: ACME settings for listeners with `tls: auto`.
package struct ACMESettings: Sendable, Equatable {
    /// The contact address of the ACME account; none by default.
    package var contactEmail: String?
    /// The ACME server that issues certificates.
    ///
    /// Default Let's Encrypt.
    package var acmeServer = ACMEServer.letsEncrypt
    /// The external account binding (EAB) credentials for the CA; none by default.
    package var externalAccount: ExternalAccount?
    /// Settings for the ACME DNS-01 challenge; nil, the default, uses HTTP-01 or TLS-ALPN-01 instead.
    package var dnsChallenge: DNS?
    /// The non-DNS challenge types in order of preference.
    ///
    /// The default depends on the listeners' ports.
    package var challenges = Challenge.allCases

    /// An ACME challenge type for which the CA connects to this node.
    package enum Challenge: String, Sendable, CaseIterable {
        /// The HTTP-01 challenge: serves a validation token on port 80 (RFC 8555 section 8.3).
        case http = "http-01"
        /// The TLS-ALPN-01 challenge: serves a validation certificate on port 443 (RFC 8737).
        case tls = "tls-alpn-01"
    }

    /// The ACME certificate profile; nil uses the CA's default.
    package var certificateProfile: String?
    /// The common name of the preferred chain's root CA; nil uses the default chain.
    package var preferredChainRootName: String?
    /// `on_demand.ask`: the URL that allows or denies certificates for unlisted names; nil, the default, orders none.
    package var permissionURL: String?

    package init(contactEmail: String? = nil) {
        self.contactEmail = contactEmail
    }

    /// An ACME server (RFC 8555).
    package struct ACMEServer: Sendable, Equatable {
        /// The ACME directory URL.
        package var directoryURL: String
        /// The PEM file of CAs that verify the server's certificate; nil, the default, uses the system trust store.
        package var caFile: String?

        package init(directoryURL: String, caFile: String? = nil) {
            self.directoryURL = directoryURL
            self.caFile = caFile
        }

        /// The Let's Encrypt production server, configured as `letsencrypt`.
        package static let letsEncrypt = Self(directoryURL: "https://acme-v02.api.letsencrypt.org/directory")
        package static let letsEncryptStaging = Self(
            directoryURL: "https://acme-staging-v02.api.letsencrypt.org/directory"
        )
        /// The ZeroSSL server, configured as `zerossl`; it requires external account binding.
        package static let zeroSSL = Self(directoryURL: "https://acme.zerossl.com/v2/DV90")
        /// ACME servers that can be configured by name.
        package static let wellKnownServersByName = [
            "letsencrypt": letsEncrypt,
            "letsencrypt-staging": letsEncryptStaging,
            "zerossl": zeroSSL,
        ]
    }

    /// External account binding (EAB): links the cluster's ACME account to an existing account with the CA.
    package struct ExternalAccount: Sendable, Equatable {
        package var keyID: String
        /// The path of the file with the base64 external account binding key issued by the CA.
        package var keyFile: String

        package init(keyID: String, keyFile: String) {
            self.keyID = keyID
            self.keyFile = keyFile
        }
    }

    /// DNS-01 challenge settings: how the challenge's TXT records are created and removed.
    package struct DNS: Sendable, Equatable {
        package var provider: Provider
        /// How long to wait for a challenge's TXT record to reach all name servers.
        ///
        /// Default 30 s.
        package var propagationDelay: Duration

        package init(provider: Provider, propagationDelay: Duration = .seconds(30)) {
            self.provider = provider
            self.propagationDelay = propagationDelay
        }

        /// The mechanism that creates and removes TXT records.
        package enum Provider: Sendable, Equatable {
            /// External programs that create and remove the TXT record; both may be the same program.
            case programs(present: String, cleanup: String)
            /// A name server that accepts dynamic updates (RFC 2136).
            case server(Server)
        }

        /// A name server and the TSIG key for its updates.
        package struct Server: Sendable, Equatable {
            /// The name server's address; always an IP address, never a host name.
            package var address: Endpoint
            package var tsigKeyName: String
            /// The path of the file with the base64-encoded HMAC-SHA256 TSIG key.
            package var tsigKeyFile: String

            package init(address: Endpoint, tsigKeyName: String, tsigKeyFile: String) {
                self.address = address
                self.tsigKeyName = tsigKeyName
                self.tsigKeyFile = tsigKeyFile
            }
        }
    }
}
