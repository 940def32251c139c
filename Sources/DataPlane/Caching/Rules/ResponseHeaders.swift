import HTTPWire

/// What a backend's response head says about caching; valid only as long as the head's bytes.
struct ResponseHeaders {
    private static let streamTypes: [StaticString] = [
        "text/event-stream", "multipart/x-mixed-replace", "application/grpc",
    ]
    /// The types that are streams unless they have a length.
    private static let sequenceTypes: [StaticString] = [
        "application/x-ndjson", "application/ndjson", "application/jsonl", "application/json-seq",
        "application/stream+json",
    ]
    private static let assetTypes: [StaticString] = [
        "image/", "audio/", "video/", "font/", "application/font-", "application/x-font-", "text/css",
        "text/javascript",
        "application/javascript", "application/x-javascript", "application/wasm",
    ]

    private(set) var control: CacheControl = CacheControl()
    /// The directives for CDNs, which can only restrict this cache.
    private var cdnControl: CacheControl = CacheControl()
    /// The most seconds that `X-Accel-Expires` allows; its other forms count as 0.
    private(set) var accelExpires: Int?
    private(set) var hasPragmaNoCache: Bool = false
    /// `Date` and `Expires` in Unix seconds; an invalid `Expires` lies in the past (RFC 9111 section 5.3).
    private(set) var date: Int?
    private(set) var expires: Int?
    private(set) var age: Int?
    private(set) var hasValidator: Bool = false
    private(set) var setsCookie: Bool = false
    private(set) var announcesTrailers: Bool = false
    private var contentType: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
    private var hasLength: Bool = false
    private var forbidsBuffering: Bool = false
    /// The lowercase names of the request headers that select this response.
    private(set) var varyNames: Set<String> = []
    private(set) var groups: [String] = []
    private(set) var lineCount: Int = 0
    private(set) var byteCount: Int = 0

    init(_ head: UnsafeRawBufferPointer) {
        for line in HeaderLines(head) {
            (self.lineCount, self.byteCount) = (self.lineCount + 1, line.range.upperBound)
            self.read(line)
        }
    }

    var isStream: Bool {
        self.forbidsBuffering || Self.streamTypes.contains(where: self.contentType.begins)
            || !self.hasLength && Self.sequenceTypes.contains(where: self.contentType.begins)
    }

    /// Whether the body is an image, a media file, a font, a style sheet or a script.
    var isAsset: Bool { Self.assetTypes.contains(where: self.contentType.begins) }

    /// Whether a header for proxies or CDNs forbids caching, whatever `Cache-Control` allows.
    var forbidsProxies: Bool {
        let cdn: CacheControl = self.cdnControl
        return self.accelExpires == 0 || cdn.noStore || cdn.isPrivate || cdn.noCache
            || cdn.sharedMaxAge ?? cdn.maxAge == 0
    }

    private mutating func read(_ line: HeaderLines.Line) {
        switch line.name {
        case "cache-control": self.control.read(line.value)
        case "cdn-cache-control": self.cdnControl.read(line.value)
        case "x-accel-expires":
            self.accelExpires = min(self.accelExpires ?? .max, CacheControl.seconds(line.value) ?? 0)
        // The backend decides for each request who gets the file.
        case "x-accel-redirect", "x-sendfile": self.accelExpires = 0
        case "x-accel-buffering": if line.tokens == ["no"] { self.forbidsBuffering = true }
        case "pragma": if line.tokens.contains("no-cache") { self.hasPragmaNoCache = true }
        case "date": self.date = HTTPDate.parse(line.value)
        case "expires": self.expires = min(self.expires ?? .max, HTTPDate.parse(line.value, isStrict: true) ?? 0)
        case "age": self.age = self.age ?? CacheControl.seconds(line.firstToken)
        case "etag", "last-modified": if !line.value.isEmpty { self.hasValidator = true }
        case "set-cookie": self.setsCookie = true
        case "trailer": self.announcesTrailers = true
        case "content-type": self.contentType = line.firstToken
        case "content-length": self.hasLength = true
        case "vary": self.varyNames.formUnion(line.tokens)
        // Servers such as nginx compress without saying `Vary` by default.
        case "content-encoding": self.varyNames.insert("accept-encoding")
        case "cache-groups": self.groups.append(String(decoding: line.value, as: UTF8.self))
        default: break
        }
    }
}
