/// Assigns indices to the cookies, query parameters and body fields that routes read, while routes are compiled.
///
/// Conditions on the same attribute share an index.
struct RequestAttributeRegistry {
    fileprivate private(set) var cookies: [[UInt8]: Int] = [:]
    fileprivate private(set) var queryParameters: [[UInt8]: Int] = [:]
    fileprivate private(set) var formFields: [[UInt8]: Int] = [:]
    fileprivate private(set) var jsonPointers: [[String]: Int] = [:]

    mutating func registerCookie(_ name: String) -> Int { Self.assignIndex(of: Array(name.utf8), in: &self.cookies) }

    /// The index of a query parameter, by decoded name.
    mutating func registerParameter(_ name: [UInt8]) -> Int { Self.assignIndex(of: name, in: &self.queryParameters) }

    mutating func registerFormField(_ name: String) -> Int {
        Self.assignIndex(of: Array(name.utf8), in: &self.formFields)
    }

    /// The index of a JSON pointer.
    mutating func registerJSONPointer(_ tokens: [String]) -> Int {
        Self.assignIndex(of: tokens, in: &self.jsonPointers)
    }

    private static func assignIndex<Name: Hashable>(of name: Name, in names: inout [Name: Int]) -> Int {
        let number = names[name] ?? names.count
        names[name] = number
        return number
    }
}

/// All request attributes that a listener's routes read, so that a request is parsed once for all of them.
final class RequestAttributeIndex: Sendable {
    let cookies: ByteStringTable
    let queryParameters: ByteStringTable
    let formFields: ByteStringTable
    /// The JSON pointers into request bodies.
    let jsonPointers: JSONPointerTree

    /// Builds lookup tables for the registered attributes.
    init(_ registry: RequestAttributeRegistry) {
        self.cookies = ByteStringTable(registry.cookies)
        self.queryParameters = ByteStringTable(registry.queryParameters)
        self.formFields = ByteStringTable(registry.formFields)
        self.jsonPointers = JSONPointerTree(registry.jsonPointers)
    }

    /// Whether no route reads any attribute.
    var isEmpty: Bool {
        self.cookies.isEmpty && self.queryParameters.isEmpty && self.formFields.isEmpty
            && self.jsonPointers.pointerCount == 0
    }
}
