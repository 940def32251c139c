/// The `certificates` section: where listeners with `tls: auto` have their certificates from.
package struct Certificates: Sendable, Equatable {
    /// The e-mail address at which the authority may reach the operator; nil, the default, for none.
    package var email: String?
    /// The authority that issues them.
    ///
    /// Default Let's Encrypt.
    package var authority = Authority.letsEncrypt
    /// An existing account with the authority; nil, the default, for none.
    package var account: Account?
    /// How control of a name is proved by DNS records; nil, the default, to prove it by one of ``challenges``.
    package var dns: DNS?
    /// Ways to prove control of a name without DNS, the preferred one first.
    ///
    /// Default: what the listeners' ports suggest.
    package var challenges = Challenge.allCases

    /// A way to prove control of a name to an authority that comes to see.
    package enum Challenge: String, Sendable, CaseIterable {
        /// By an answer on port 80 (RFC 8555, 8.3).
        case http = "http-01"
        /// By a certificate on port 443 (RFC 8737).
        case tls = "tls-alpn-01"
    }

    /// The kind of certificate, by the authority's own names; nil, the default, for its usual one.
    package var profile: String?
    /// The common name of the authority that a certificate's chain is to lead to; nil, the default, for the usual chain.
    package var chain: String?

    /// An authority that speaks ACME (RFC 8555).
    package struct Authority: Sendable, Equatable {
        /// The URL of its ACME directory.
        package var url: String
        /// PEM file of the authorities that its own certificate may be signed by; nil, the default, for the system's.
        package var authorities: String?

        package init(url: String, authorities: String? = nil) {
            self.url = url
            self.authorities = authorities
        }

        /// `letsencrypt`.
        package static let letsEncrypt = Self(url: "https://acme-v02.api.letsencrypt.org/directory")
        /// `zerossl`, with which an account must exist already.
        static let zeroSSL = Self(url: "https://acme.zerossl.com/v2/DV90")
        /// Authorities that the configuration can name without their URL.
        static let known = [
            "letsencrypt": letsEncrypt,
            "letsencrypt-staging": Self(url: "https://acme-staging-v02.api.letsencrypt.org/directory"),
            "zerossl": zeroSSL,
        ]
    }

    /// Ties the cluster's ACME account to one that somebody has made on the authority's web site (external account binding).
    package struct Account: Sendable, Equatable {
        package var keyID: String
        /// The file that has the key, in base64 as the authority shows it.
        package var keyFile: String
    }

    /// How TXT records are set and removed.
    package struct DNS: Sendable, Equatable {
        /// Who sets and removes the records.
        package var means: Means
        /// How long to wait until all name servers have a new record.
        ///
        /// Default 30 s.
        package var wait = Duration.seconds(30)

        /// Who sets and removes records.
        package enum Means: Sendable, Equatable {
            /// A program for each of the two steps; both may be the same program.
            case programs(present: String, cleanup: String)
            /// A name server that takes updates (RFC 2136).
            case server(Server)
        }

        /// A name server with the key that it takes updates by.
        package struct Server: Sendable, Equatable {
            /// Where it is: `.ip`.
            package var address: Endpoint
            package var keyName: String
            /// The file with the key in base64, for HMAC-SHA256.
            package var keyFile: String
        }
    }
}
