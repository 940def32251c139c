/// Assigns indices to the cookies, query parameters and body fields that routes read, while routes are compiled.
///
/// Conditions on the same attribute share an index.
struct RequestAttributeRegistry {
    fileprivate private(set) var cookies: [[UInt8]: Int] = [:]
    fileprivate private(set) var parameters: [[UInt8]: Int] = [:]
    fileprivate private(set) var formFields: [[UInt8]: Int] = [:]
    fileprivate private(set) var pointers: [[String]: Int] = [:]

    mutating func registerCookie(_ name: String) -> Int { Self.assignIndex(of: Array(name.utf8), in: &self.cookies) }

    /// The index of a query parameter, by decoded name.
    mutating func registerParameter(_ name: [UInt8]) -> Int { Self.assignIndex(of: name, in: &self.parameters) }

    mutating func registerFormField(_ name: String) -> Int {
        Self.assignIndex(of: Array(name.utf8), in: &self.formFields)
    }

    /// The index of a JSON pointer.
    mutating func registerJSONPointer(_ tokens: [String]) -> Int { Self.assignIndex(of: tokens, in: &self.pointers) }

    private static func assignIndex<Name: Hashable>(of name: Name, in names: inout [Name: Int]) -> Int {
        let number = names[name] ?? names.count
        names[name] = number
        return number
    }
}

/// All request attributes that a listener's routes read, so that a request is parsed once for all of them.
final class RequestAttributeIndex: Sendable {
    let cookies: ByteStringTable
    let parameters: ByteStringTable
    let formFields: ByteStringTable
    /// The JSON pointers into request bodies.
    let pointers: JSONPointerTree

    /// Builds lookup tables for the registered attributes.
    init(_ registry: RequestAttributeRegistry) {
        self.cookies = ByteStringTable(registry.cookies)
        self.parameters = ByteStringTable(registry.parameters)
        self.formFields = ByteStringTable(registry.formFields)
        self.pointers = JSONPointerTree(registry.pointers)
    }

    /// Whether no route reads any attribute.
    var isEmpty: Bool {
        self.cookies.isEmpty && self.parameters.isEmpty && self.formFields.isEmpty && self.pointers.count == 0
    }
}
