extension Array {
    /// Concatenates arrays in one allocation, whereas `flatMap` reallocates and may leave half of its capacity unused.
    init(joining arrays: [[Element]]) {
        self.init()
        reserveCapacity(arrays.reduce(0) { $0 + $1.count })
        for array in arrays { self += array }
    }
}
