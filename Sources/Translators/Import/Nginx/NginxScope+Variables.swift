import ConfigurationReader

// Built-in variables whose meaning depends on other directives.
extension NginxScope {
    /// Whether a variable is the address of a trusted proxy, for which Apus has no equivalent.
    func isPeerAddress(_ variable: String) -> Bool {
        variable == "realip_remote_addr" && !occurrences("set_real_ip_from").isEmpty
    }

    /// The request attribute that a hash or limit key consists of, or nil if the key needs a template.
    func subject(ofKey key: String) -> RequestCondition.Subject? {
        let name: String = key.filter { !"${}".contains($0) }
        guard NginxBuiltinVariables.variables(in: key).map(\.name) == [name], name != "request_uri",
            !isPeerAddress(name), mapName(of: name) == nil
        else { return nil }
        return NginxBuiltinVariables.conditionSubject(forVariable: name)
    }

    /// Returns a map that reads both `api-key` and `api_key` for `$http_api_key`, if `underscores_in_headers` is on.
    func headerSpellingsMapName(of variable: String) -> String? {
        let name: String = String(variable.dropFirst("http_".count))
        let standard: [String] = ["x_forwarded_", "x_real_ip", "user_agent", "accept_", "content_", "if_", "sec_"]
        guard variable.hasPrefix("http_"), name.contains("_"), !standard.contains(where: name.hasPrefix),
            peek("underscores_in_headers").last?.firstArgument == "on"
        else { return nil }
        let key: String = "${header:\(name.replacing("_", with: "-"))}"
        return generatedMaps.registerMap(
            key: key,
            matching: ".",
            value: key,
            default: "${header:\(name)}",
            preferredName: name
        )
    }

}
