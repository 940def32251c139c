import ArgumentParser
import Control
import Terminal

/// `apus certificates`: manages ACME certificates.
struct CertificatesCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "certificates",
        abstract: "List and renew ACME certificates.",
        subcommands: [List.self, Renew.self],
        defaultSubcommand: List.self
    )

    /// `apus certificates list`.
    struct List: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "Show domain names with their issuer, expiry, next order and last error."
        )

        @OptionGroup var admin: AdminAddressOption

        @Flag(help: "Print the response as JSON.")
        var json = false

        func run() throws {
            if json {
                Console.write(String(decoding: try admin.withClient { try $0.get("/v1/certificates") }, as: UTF8.self))
            } else {
                for line in ReportFormatter.certificates(try admin.withClient { try $0.certificates() }) {
                    Console.print(line)
                }
            }
        }
    }

    /// `apus certificates renew`.
    struct Renew: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "renew",
            abstract: "Order a new certificate for a domain name now.",
            discussion: "Every node keeps the current certificate until the new one is issued."
        )

        @OptionGroup var admin: AdminAddressOption

        @Argument(help: "The domain name whose certificate to renew.")
        var name: String

        func run() throws {
            try admin.withClient { try $0.renewCertificate(name) }
            Console.print("\(name): a new certificate is being ordered")
        }
    }
}
