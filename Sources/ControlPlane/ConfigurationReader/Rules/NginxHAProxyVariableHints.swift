import ApusConfiguration
import Base

/// Detects nginx and HAProxy variables, which Apus treats as literal text, and suggests equivalents.
enum NginxHAProxyVariableHints {
    /// Maps nginx variables to Apus variables.
    private static let nginxEquivalents = [
        "remote_addr": "client_ip", "binary_remote_addr": "client_ip", "realip_remote_addr": "client_ip",
        "proxy_add_x_forwarded_for": "client_ip", "remote_port": "client_port", "scheme": "scheme", "host": "host",
        "http_host": "host", "server_port": "port", "uri": "path", "document_uri": "path", "request_uri": "path",
        "args": "query", "query_string": "query", "request_id": "request_id",
        "ssl_client_s_dn": "certificate_subject",
    ]
    /// Maps HAProxy sample fetches to Apus variables.
    private static let haproxyEquivalents = [
        "src": "client_ip", "src_port": "client_port", "dst_port": "port", "path": "path", "query": "query",
        "unique-id": "request_id", "ssl_c_s_dn": "certificate_subject",
    ]

    /// Finds nginx and HAProxy variables in a string and returns each with its Apus name.
    ///
    /// `hasCaptureGroups` says whether `$1` can be a capture group rather than a dollar amount.
    static func findNginxOrHAProxyVariables(in text: String, hasCaptureGroups: Bool) -> [(
        written: String, name: String
    )] {
        // Most values have neither character, which spares them the slow searches for substrings.
        guard text.utf8.contains(where: "$%".utf8.contains) else { return [] }
        guard text.contains("%[") || text.replacing("${", with: "").contains("$") else { return [] }
        let dollars = text.matches(of: compiledOnce(#/\$([A-Za-z0-9_]+)/#)).compactMap { match -> (String, String)? in
            equivalentVariable(ofNginx: String(match.output.1), hasCaptureGroups: hasCaptureGroups).map {
                (String(match.output.0), $0)
            }
        }
        let percents = text.matches(of: compiledOnce(#/%\[([a-z._\-]+)(?:\(([^)]*)\))?[^\]]*\]/#)).compactMap {
            match -> (String, String)? in
            let (fetch, argument) = (String(match.output.1), match.output.2.map(String.init))
            if let argument, fetch.hasSuffix("hdr") { return (String(match.output.0), "header:\(argument)") }
            return haproxyEquivalents[fetch].map { (String(match.output.0), $0) }
        }
        return dollars + percents
    }

    private static func equivalentVariable(ofNginx variable: String, hasCaptureGroups: Bool) -> String? {
        if let name = nginxEquivalents[variable] { return name }
        if variable.count == 1, variable != "0", QuantitySyntax.parseInteger(variable) != nil {
            return hasCaptureGroups ? variable : nil
        }
        if variable.hasPrefix("http_") {
            return "header:" + variable.dropFirst(5).map { $0 == "_" ? "-" : String($0) }.joined()
        }
        if variable.hasPrefix("cookie_") { return "cookie:\(variable.dropFirst(7))" }
        return variable.hasPrefix("arg_") ? "query:\(variable.dropFirst(4))" : nil
    }
}
