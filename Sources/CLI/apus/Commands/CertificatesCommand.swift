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

        @Option(help: "List the on-demand names in this state, such as failed or overdue.")
        var state: String?

        @Argument(help: "Show only the certificate that visitors of this domain name get.")
        var name: String?

        func validate() throws {
            if state != nil, name != nil { throw ValidationError("Give either a name or --state.") }
        }

        func run() throws {
            if let state {
                let reports: [CertificateReport] = try admin.withClient { try $0.domains(in: state) }
                guard !json else { return Console.write(try ReportFormatter.json(ofDomains: reports)) }
                return ReportFormatter.certificates(reports).forEach { Console.print($0) }
            }
            let path: String = name.map(CertificatePath.encodedPath) ?? "/v1/certificates"
            guard !json else {
                return Console.write(String(decoding: try admin.withClient { try $0.get(path) }, as: UTF8.self))
            }
            let lines: [String] = try admin.withClient { client in
                name == nil
                    ? ReportFormatter.certificateList(try client.read(CertificatesDocument.self, at: path))
                    : ReportFormatter.certificates([try client.read(CertificateReport.self, at: path)])
            }
            Console.print(lines: lines)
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
            // The node may first wait for the permission URL and for members.
            try admin.withClient(timeout: .seconds(35)) { try $0.renewCertificate(name) }
            Console.print("\(name): a new certificate is being ordered")
        }
    }
}
