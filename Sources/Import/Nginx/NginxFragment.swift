package import ApusConfiguration
import Base

/// Translates pieces of nginx's language that stand outside of a configuration, as in annotations of Ingresses.
///
/// Others write them, so they are data: they name no maps and no values but nginx's variables.
package enum NginxFragment {
    /// What some directives do to the fields of answers, and what else they have.
    package struct Snippet: Sendable, Equatable {
        /// The keys of `response_headers`.
        package var responseHeaders = Settings()
        /// Names of the directives that are not carried over.
        package var lost: [String] = []
        /// Whether one of them may keep clients out, or keep what they send from a backend.
        package var restrictsAccess = false
    }

    /// Bytes of a text, and blocks in it; both bound the work for one that somebody made up.
    private static let limits = (bytes: 16_384, blocks: 64)
    /// Beginnings of the names of directives that decide who gets what.
    private static let guards = [
        "allow", "deny", "auth_", "satisfy", "return", "internal", "limit_", "valid_referers", "ssl_verify",
        "ssl_client", "modsecurity", "secure_link", "include", "proxy_set_header", "grpc_set_header", "proxy_pass",
        "more_clear_input", "more_set_input", "location",
    ]

    /// A text with Apus's names in place of nginx's variables; nil where one has none.
    ///
    /// `hasGroups`: Whether `$1` stands for a group of the path's expression.
    package static func template(_ text: String, hasGroups: Bool = false) -> String? {
        var translator = NginxText(scope: NginxScope(levels: []))
        translator.hasOwnGroups = hasGroups
        return plain(text).flatMap { translator.template($0) }.flatMap { $0.contains("${map:") ? nil : $0 }
    }

    /// The same as a key of hashes.
    package static func key(_ text: String) -> String? {
        plain(text).flatMap(NginxText(scope: NginxScope(levels: [])).key).flatMap { $0.contains("${map:") ? nil : $0 }
    }

    /// The keys of a route that does what `return STATUS TARGET` does; nil where a variable has no name in Apus.
    package static func redirect(to target: String, status: Int, hasGroups: Bool) -> Settings? {
        var translator = NginxText(scope: NginxScope(levels: []))
        translator.hasOwnGroups = hasGroups
        return plain(target).flatMap { translator.redirect(to: $0, status: status, keepsQuery: false) }?.target
    }

    /// Bytes of a size such as `8m`.
    package static func size(_ text: String) -> Int? { ForeignQuantity.size(text) }

    /// Nil for a text that nginx would refuse.
    package static func snippet(_ text: String) -> Snippet? {
        guard text.utf8.count <= limits.bytes, text.utf8.count(where: { $0 == UInt8(ascii: "{") }) <= limits.blocks,
            let directives = try? NginxParser.directives(of: text, file: "")
        else { return nil }
        var snippet = Snippet()
        for directive in directives where !snippet.apply(directive) {
            if !snippet.lost.contains(directive.name) { snippet.lost.append(directive.name) }
            for inner in [directive] + directive.flat
            where guards.contains(where: inner.name.hasPrefix) || inner.name.contains("_by_lua") {
                snippet.restrictsAccess = true
            }
        }
        return snippet
    }

    /// A text with nginx's own variables for those that ingress-nginx sets; nil where it has a name of Apus already.
    private static func plain(_ text: String) -> String? {
        guard text.utf8.count <= limits.bytes else { return nil }
        guard text.contains("$") else { return text }
        guard !text.replacing(#/\$\{\w+\}/#, with: " ").contains("${") else { return nil }
        let names = [
            "best_http_host": "http_host", "req_id": "request_id", "pass_access_scheme": "scheme",
            "the_real_ip": "remote_addr", "pass_port": "server_port",
        ]
        return text.replacing(#/\$(\w+)/#) { match in "$\(names[String(match.1)] ?? String(match.1))" }
    }
}

extension NginxFragment.Snippet {
    /// Carries a directive over; false where it does something else than set or remove fields of answers.
    fileprivate mutating func apply(_ directive: NginxDirective) -> Bool {
        let arguments = directive.arguments
        // Options limit them to some statuses or types.
        guard !arguments.isEmpty, !directive.argument.hasPrefix("-") else { return false }
        switch directive.name {
        case "add_header" where arguments.count >= 2:
            guard let value = NginxFragment.template(arguments[1].trimmed) else { return false }
            if !value.isEmpty { responseHeaders.append([.text(value)], to: ["add", arguments[0].lowercased()]) }
        case "more_set_headers":
            for line in arguments {
                let name = line.prefix { $0 != ":" }
                guard let value = NginxFragment.template(String(line.dropFirst(name.count + 1)).trimmed) else {
                    return false
                }
                if value.isEmpty {
                    responseHeaders.append([.text(name.lowercased())], to: ["remove"])
                } else {
                    responseHeaders[["set", name.lowercased()]] = .text(value)
                }
            }
        case "more_clear_headers", "proxy_hide_header":
            guard !arguments.contains(where: { $0.contains("*") }) else { return false }
            responseHeaders.append(arguments.map { .text($0.lowercased()) }, to: ["remove"])
        default:
            return false
        }
        return true
    }
}
