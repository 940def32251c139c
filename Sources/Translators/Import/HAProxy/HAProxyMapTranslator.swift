import Base
import ConfigurationReader

/// Translates converters such as `map_beg(/etc/haproxy/paths.map)` into Apus maps.
final class HAProxyMapTranslator {
    let generatedMaps = GeneratedVariableMaps()
    var mapsByName: [String: Settings] { generatedMaps.mapsByName }
    /// Reads a map file's lines without comments.
    ///
    /// Returns nil if the file is unreadable.
    private let readMapFile: (String) -> [String]?
    /// Returns whether a map file exists at its configured path.
    ///
    /// If so, the generated configuration refers to the file; otherwise it lists the entries inline.
    private let fileExists: (String) -> Bool

    init(readMapFile: @escaping (String) -> [String]?, fileExists: @escaping (String) -> Bool) {
        self.readMapFile = readMapFile
        self.fileExists = fileExists
    }

    /// The name of a map that yields the SNI name, which HTTP routes cannot match directly.
    var serverNameMap: String {
        generatedMaps.registerMap(key: "${tls:sni}", matching: "^(.+)$", value: "${1}", preferredName: "sni")
    }

    /// A parsed `map` converter.
    private struct MapConverter {
        /// The match method, such as `str` or `beg`.
        var method: String
        var path: String
        var defaultValue: String?

        /// Parses an HAProxy converter.
        ///
        /// Returns nil if it is not one of the `map` converters.
        init?(_ text: String) {
            let form = compiledOnce(#/map(?:_([a-z]+?))?(?:_(?:str|int|ip))?\(([^,)]+)(?:,([^)]*))?\)/#)
            guard let match = text.wholeMatch(of: form) else { return nil }
            method = match.output.1.map(String.init) ?? "str"
            path = String(match.output.2)
            defaultValue = match.output.3.map(String.init)
        }
    }

    /// The name of the map for a fetch that ends in a map converter, or nil if it is unsupported.
    func mapName(of fetch: HAProxySampleFetch) -> String? {
        guard let last = fetch.converters.last, let converter = MapConverter(last),
            let lines = readMapFile(converter.path)
        else { return nil }
        var source = fetch
        source.converters.removeLast()
        let isHost = source.requestAttribute == .host
        let ignoresCase = source.converters.contains("lower")
        source.converters.removeAll {
            $0 == "lower" || isHost && HAProxySampleFetch.portStrippingConverters.contains($0)
        }
        let entries = lines.map { $0.split(maxSplits: 1, whereSeparator: \.isWhitespace).map(String.init) }
        guard let key = HAProxyFormatTranslator.variableName(of: source, self), entries.allSatisfy({ $0.count == 2 }),
            let kind = mapType(forMatchMethod: converter.method, isHost: isHost, keys: entries.map { $0[0] })
        else { return nil }
        var settings = Settings(entries: [.init(key: "key", value: .text("${\(key)}"))])
        settings[kind] = .text(converter.path)
        if !fileExists(converter.path) {
            let values = entries.map { Settings.Entry(key: $0[0], value: .text($0[1])) }
            settings[kind] = .mapping(Settings(entries: values))
        }
        settings["default"] = converter.defaultValue.map { .text($0) }
        if ignoresCase, ["exact", "prefix"].contains(kind) { settings["ignore_case"] = "true" }
        let file = converter.path.split(separator: "/").last.map(String.init) ?? converter.path
        return generatedMaps.registerMap(settings, preferredName: String(file.prefix { $0 != "." }))
    }

    /// The Apus map type for an HAProxy match method, or nil if there is none.
    private func mapType(forMatchMethod method: String, isHost: Bool, keys: [String]) -> String? {
        switch method {
        case "str": isHost && !keys.contains { $0.hasPrefix(".") || $0.contains("*") } ? "hosts" : "exact"
        case "beg": "prefix"
        case "reg": "regex"
        case "ip": "networks"
        // A suffix match maps to wildcard hostnames only if it tests the host and every key starts with a dot.
        case "end", "dom": isHost && keys.allSatisfy { $0.hasPrefix(".") } ? "hosts" : nil
        default: nil
        }
    }

    /// All values that the named Apus map can yield, or nil if there is no such map.
    func possibleValues(ofMap name: String) -> [String]? {
        guard let map = mapsByName[name] else { return nil }
        let table = ["exact", "hosts", "networks", "prefix", "regex"].lazy.compactMap { map[$0] }.first
        let lines = table?.text.flatMap { self.readMapFile($0) } ?? []
        let read = lines.compactMap { $0.split(maxSplits: 1, whereSeparator: \.isWhitespace).last.map(String.init) }
        let written = table?.settings.entries.compactMap(\.value.text) ?? []
        return read + written + [map["default"]?.text].compactMap { $0 }
    }
}
