import PerfReport

/// Runs a scenario at the rates that a `CapacitySearch` chooses. It stands between each run and the
/// observer, to add the rate to the run's head and the verdict to its end.
package final class CapacityRun: RunObserver {
    private var search: CapacitySearch
    private let observer: any RunObserver
    private var capacity: RunCapacity?

    package init(_ search: CapacitySearch, _ observer: any RunObserver) {
        (self.search, self.observer) = (search, observer)
    }

    package func perform(_ options: LoadOptions) throws -> RunCapacity? {
        while let (rate, scale, scenario) = search.next {
            let factor = NumberText.number(scale)
            observer.began("offering \(NumberText.rate(rate)), \(factor) times the file's rates")
            _ = try ScenarioRun(scenario, options, self).perform()
        }
        return capacity
    }

    package func head(_ head: RunHead) {
        var head = head
        head.offeredPerSecond = search.next?.rate
        head.rateScale = search.next?.scale
        observer.head(head)
    }

    package func end(_ end: RunEnd, _ outcome: LoadOutcome) {
        var end = end
        search.judge(&end, isInterrupted: Interruption.hasOccurred)
        capacity = end.capacity
        observer.end(end, outcome)
    }

    package func began(_ phase: String) { observer.began(phase) }
    package func sample(_ sample: RunSample) { observer.sample(sample) }
    package func fault(_ fault: RunFault) { observer.fault(fault) }
}
