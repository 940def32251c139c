/// Numbers the parts of a request that routes look at, called places: cookies, parameters, and fields of bodies.
///
/// It is used while the routes are compiled.
///
/// Conditions on the same place share its number.
struct PlaceBook {
    fileprivate private(set) var cookies: [[UInt8]: Int] = [:]
    fileprivate private(set) var parameters: [[UInt8]: Int] = [:]
    fileprivate private(set) var formFields: [[UInt8]: Int] = [:]
    fileprivate private(set) var pointers: [[String]: Int] = [:]

    mutating func cookie(_ name: String) -> Int { Self.number(of: Array(name.utf8), in: &self.cookies) }

    /// The number of a parameter of the query, by its decoded name.
    mutating func parameter(_ name: [UInt8]) -> Int { Self.number(of: name, in: &self.parameters) }

    mutating func formField(_ name: String) -> Int { Self.number(of: Array(name.utf8), in: &self.formFields) }

    /// The number of a place in a JSON document.
    mutating func pointer(_ tokens: [String]) -> Int { Self.number(of: tokens, in: &self.pointers) }

    private static func number<Name: Hashable>(of name: Name, in names: inout [Name: Int]) -> Int {
        let number = names[name] ?? names.count
        names[name] = number
        return number
    }
}

/// All places (see ``PlaceBook``) that the routes of a listener look at, so that a request is read once for all of them.
final class RequestPlaces: Sendable {
    let cookies: ByteTable
    let parameters: ByteTable
    let formFields: ByteTable
    /// Places in JSON documents.
    let pointers: PointerTree

    /// The places that a ``PlaceBook`` has numbered.
    init(_ book: PlaceBook) {
        self.cookies = ByteTable(book.cookies)
        self.parameters = ByteTable(book.parameters)
        self.formFields = ByteTable(book.formFields)
        self.pointers = PointerTree(book.pointers)
    }

    /// Whether no route looks at any of them.
    var isEmpty: Bool {
        self.cookies.isEmpty && self.parameters.isEmpty && self.formFields.isEmpty && self.pointers.count == 0
    }
}
