/// A plot of curves over two axes.
struct Plot: Sendable {
    var title: String
    /// The text that a screen reader reads in place of the plot.
    var summary: String
    var x: PlotAxis
    var y: PlotAxis
    var series: [PlotSeries] = []
    var markers: [PlotMarker] = []
    /// Whether the part of the horizontal axis below zero is marked as the warm-up.
    var showsWarmUp = false
}

/// One curve.
struct PlotSeries: Sendable {
    enum Shape: Sendable {
        case line
        /// A second curve of the same run, such as its median beside its 99th percentile.
        case thinLine
        case lineWithDots
        case thinLineWithDots
        case dots
        /// A hypothetical reference line, such as ideal scaling.
        case ideal
    }

    struct Point: Sendable {
        var x: Double
        /// NaN makes a gap in the line.
        var y: Double
        /// Whether the point is drawn hollow, to show that its run was not healthy.
        var isHollow = false
    }

    var style: SeriesStyle
    var shape = Shape.line
    var points: [Point] = []
}

/// The colour and dash pattern of a curve. There are 24 distinguishable styles.
struct SeriesStyle: Sendable, Equatable {
    static let colours = 8
    static let dashes = ["", "7 4", "2 4"]
    static let count = colours * dashes.count

    var index: Int

    var colourClass: String { "c\(index % Self.colours)" }
    var dash: String { Self.dashes[index / Self.colours % Self.dashes.count] }
}

/// A vertical line across a plot, with a number that refers to a list below it.
struct PlotMarker: Sendable {
    var x: Double
    var number: Int
    var style: SeriesStyle
}
