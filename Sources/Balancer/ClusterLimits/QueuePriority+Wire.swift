import Balancing

/// The encoding in claims and grants, in which an omitted field reads as 0.
extension QueuePriority {
    init(wireValue: Int) { self = Self.allCases.first { $0.wireValue == wireValue } ?? .normal }

    var wireValue: Int {
        switch self {
        case .normal: 0
        case .high: 1
        case .low: 2
        }
    }
}
