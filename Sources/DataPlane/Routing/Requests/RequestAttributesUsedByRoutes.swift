/// Assigns indices to the cookies, query parameters and body fields that routes read, while routes are compiled.
///
/// Conditions on the same attribute share an index.
struct RequestAttributeRegistry {
    fileprivate private(set) var cookieIndicesByName: [[UInt8]: Int] = [:]
    fileprivate private(set) var queryIndicesByName: [[UInt8]: Int] = [:]
    fileprivate private(set) var formFieldIndicesByName: [[UInt8]: Int] = [:]
    fileprivate private(set) var indicesByJSONPointer: [[String]: Int] = [:]

    mutating func registerCookie(_ name: String) -> Int {
        Self.assignIndex(to: Array(name.utf8), in: &self.cookieIndicesByName)
    }

    /// Registers a query parameter by its decoded name, and returns its attribute index.
    mutating func registerQueryParameter(_ name: [UInt8]) -> Int {
        Self.assignIndex(to: name, in: &self.queryIndicesByName)
    }

    mutating func registerFormField(_ name: String) -> Int {
        Self.assignIndex(to: Array(name.utf8), in: &self.formFieldIndicesByName)
    }

    /// Registers a JSON pointer that a route reads from request bodies, and returns its attribute index.
    mutating func registerJSONPointer(_ tokens: [String]) -> Int {
        Self.assignIndex(to: tokens, in: &self.indicesByJSONPointer)
    }

    private static func assignIndex<Name: Hashable>(to name: Name, in indicesByName: inout [Name: Int]) -> Int {
        let number = indicesByName[name] ?? indicesByName.count
        indicesByName[name] = number
        return number
    }
}

/// All request attributes that a listener's routes read, so that a request is parsed once for all of them.
final class RequestAttributesUsedByRoutes: Sendable {
    static let none: RequestAttributesUsedByRoutes = RequestAttributesUsedByRoutes(RequestAttributeRegistry())

    let cookies: ByteStringTable
    let queryParameters: ByteStringTable
    let formFields: ByteStringTable
    /// The JSON pointers into request bodies.
    let jsonPointers: JSONPointerTree

    /// Builds lookup tables for the registered attributes.
    init(_ registry: RequestAttributeRegistry) {
        self.cookies = ByteStringTable(registry.cookieIndicesByName)
        self.queryParameters = ByteStringTable(registry.queryIndicesByName)
        self.formFields = ByteStringTable(registry.formFieldIndicesByName)
        self.jsonPointers = JSONPointerTree(registry.indicesByJSONPointer)
    }

    /// Whether no route reads a cookie, query parameter or body field.
    var isEmpty: Bool {
        self.cookies.isEmpty && self.queryParameters.isEmpty && self.formFields.isEmpty
            && self.jsonPointers.pointerCount == 0
    }
}
