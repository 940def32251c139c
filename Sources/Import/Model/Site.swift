import ApusConfiguration

/// The contents of another program's files in Apus's terms.
struct Site {
    /// The listeners, in the files' order.
    var listeners: [Listener] = []
    /// The pools, in the files' order.
    var pools: [Pool] = []
    /// All other sections, such as `log`.
    var settings = Settings()
    /// The comments that are written at the top.
    var comments: [String] = []
    /// Whether the files say where clients come in, though it may not have been carried over.
    var hasListeners = false
    /// Whether what a front says of clients went to backends as it came.
    var listensToFronts = false
    /// Whether backends' answers may lead the other program to another place of its own.
    var hasInternalRedirects = false
    /// The other program's defaults that were written out, since Apus has others.
    private(set) var defaults = Settings()

    /// A listener with its routes.
    struct Listener: Equatable {
        var name: String
        /// Whether it takes requests, connections or datagrams.
        var kind = Kind.http
        /// Where it listens.
        var address: String
        /// Whether the other program took clients of IPv4 at an address such as `[::]:80`, as Apus does.
        var takesIPv4 = true
        /// Its keys but for address, protocol and routes.
        var settings = Settings()
        /// Its routes; the first that matches serves.
        var routes: [WrittenRoute] = []
        /// The comments that are written above it.
        var comments: [String] = []
    }

    /// What a listener accepts.
    enum Kind: String {
        case http, tcp, udp
    }

    /// Backends that serve the same.
    struct Pool: Equatable {
        var name: String
        /// Its keys, `backends` among them.
        var settings = Settings()
        /// The comments that are written above it.
        var comments: [String] = []
    }

    /// Adds the other program's defaults where nothing else is said.
    mutating func addDefaults(_ values: KeyValuePairs<String, Setting>, to settings: inout Settings) {
        for (path, value) in values where settings[path] == nil {
            settings[path] = value
            if defaults[path] == nil { defaults[path] = value }
        }
    }

    /// Says at the top which defaults were written out.
    mutating func tellDefaults(of program: String) {
        guard !defaults.isEmpty else { return }
        let all = Writer.flow(.mapping(defaults)).dropFirst().dropLast()
        comments.append("Written out as \(program)'s defaults, and may go: \(all)")
    }

    /// The index of the pool with a name, which is created if it does not exist.
    mutating func pool(named name: String) -> Int {
        if let index = pools.firstIndex(where: { $0.name == name }) { return index }
        pools.append(Pool(name: name))
        return pools.count - 1
    }
}

/// Makes names that Apus accepts.
enum Naming {
    /// The accepted name that is closest to one of another program.
    static func name(_ text: String) -> String {
        let plain = text.map { $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) ? $0 : "-" }
        let name = String(plain.drop { !$0.isLetter && !$0.isNumber }.prefix(64))
        return name.isEmpty ? "unnamed" : name
    }

    /// The name, or the first of its numbered forms that is not used yet.
    static func free(_ wanted: String, taken: some Sequence<String>) -> String {
        let taken = Set(taken)
        let name = name(wanted)
        guard taken.contains(name) else { return name }
        return (2...).lazy.map { "\(name.prefix(60))-\($0)" }.first { !taken.contains($0) } ?? name
    }
}
