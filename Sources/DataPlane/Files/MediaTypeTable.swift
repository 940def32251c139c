/// Maps file extensions to media types.
struct MediaTypeTable {
    /// Space-separated lowercase extensions, by media type.
    private static let defaultExtensionsByType: [String: String] = [
        "application/atom+xml": "atom",
        "application/epub+zip": "epub",
        "application/gzip": "gz tgz",
        "application/java-archive": "jar war",
        "application/json": "json map",
        "application/ld+json": "jsonld",
        "application/manifest+json": "webmanifest",
        "application/msword": "doc",
        "application/pdf": "pdf",
        "application/rss+xml": "rss",
        "application/rtf": "rtf",
        "application/vnd.debian.binary-package": "deb",
        "application/vnd.ms-excel": "xls",
        "application/vnd.ms-powerpoint": "ppt",
        "application/vnd.oasis.opendocument.presentation": "odp",
        "application/vnd.oasis.opendocument.spreadsheet": "ods",
        "application/vnd.oasis.opendocument.text": "odt",
        "application/vnd.openxmlformats-officedocument.presentationml.presentation": "pptx",
        "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet": "xlsx",
        "application/vnd.openxmlformats-officedocument.wordprocessingml.document": "docx",
        "application/wasm": "wasm",
        "application/x-7z-compressed": "7z",
        "application/x-bzip2": "bz2",
        "application/x-tar": "tar",
        "application/x-xz": "xz",
        "application/xhtml+xml": "xhtml",
        "application/zip": "zip",
        "application/zstd": "zst",
        "audio/aac": "aac",
        "audio/flac": "flac",
        "audio/mp4": "m4a",
        "audio/mpeg": "mp3",
        "audio/ogg": "oga ogg opus",
        "audio/wav": "wav",
        "font/otf": "otf",
        "font/ttf": "ttf",
        "font/woff": "woff",
        "font/woff2": "woff2",
        "image/apng": "apng",
        "image/avif": "avif",
        "image/bmp": "bmp",
        "image/gif": "gif",
        "image/heic": "heic",
        "image/jpeg": "jpeg jpg",
        "image/jxl": "jxl",
        "image/png": "png",
        "image/svg+xml": "svg",
        "image/tiff": "tif tiff",
        "image/vnd.microsoft.icon": "ico",
        "image/webp": "webp",
        "text/calendar": "ics",
        "text/css": "css",
        "text/csv": "csv",
        "text/html": "htm html",
        "text/javascript": "js mjs",
        "text/markdown": "markdown md",
        "text/plain": "asc conf log txt",
        "text/vcard": "vcf",
        "text/vtt": "vtt",
        "text/xml": "xml xsd xsl",
        "video/mp2t": "ts",
        "video/mp4": "m4v mp4",
        "video/mpeg": "mpeg mpg",
        "video/ogg": "ogv",
        "video/quicktime": "mov",
        "video/webm": "webm",
        "video/x-msvideo": "avi",
        "application/vnd.apple.mpegurl": "m3u8",
        "application/dash+xml": "mpd",
    ]

    private static let defaultsByExtension: [[UInt8]: [UInt8]] = {
        var typesByExtension: [[UInt8]: [UInt8]] = [:]
        for (type, extensions) in defaultExtensionsByType {
            for name in extensions.split(separator: " ") { typesByExtension[Array(name.utf8)] = Array(type.utf8) }
        }
        return typesByExtension
    }()

    private let typesByExtension: [[UInt8]: [UInt8]]

    /// Combines the default types with additional ones, keyed by lowercase extension.
    init(adding additional: [String: String]) {
        self.typesByExtension = Self.defaultsByExtension.merging(
            additional.map { (Array($0.key.utf8), Array($0.value.utf8)) }
        ) { $1 }
    }

    /// The fallback type, which browsers download instead of displaying.
    private static let fallbackType = Array("application/octet-stream".utf8)

    func mediaType(of path: [UInt8]) -> [UInt8] { self.knownType(of: path) ?? Self.fallbackType }

    func knownType(of path: [UInt8]) -> [UInt8]? {
        let name = path[(path.lastIndex(of: UInt8(ascii: "/")).map { $0 + 1 } ?? 0)...]
        guard let dot = name.lastIndex(of: UInt8(ascii: ".")) else { return nil }
        let fileExtension = name[(dot + 1)...].map {
            (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains($0) ? $0 | 0x20 : $0
        }
        return self.typesByExtension[fileExtension]
    }
}
