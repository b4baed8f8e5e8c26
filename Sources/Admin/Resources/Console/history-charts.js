// Charts of the last hour, from the samples that the nodes keep.

import { get } from "./api.js";
import { el, fill } from "./dom.js";
import { compact, count, duration, words } from "./format.js";
import { switcher } from "./forms.js";
import { TimeChart } from "./time-chart.js";
import { grid, stack } from "./widgets.js";

/** @type {Record<string, number>} */
const periods = { "5 min": 300000, "15 min": 900000, "1 hour": 3600000 };
const longestPeriod = "1 hour";
/** The nodes take a sample every ten seconds. */
const gapMilliseconds = 15000;
/** The newest samples are read again, because a node may have added its part since. */
const rereadMilliseconds = 30000;
const dropReasonsMax = 3;

/** @param {Figures} values */
export const sum = (values) => Object.values(values).reduce((total, one) => total + one, 0);

/**
 * All drops, and the reasons with the most drops in the shown time.
 * @param {Sample[]} samples
 * @returns {Series<Sample>[]}
 */
function dropSeries(samples) {
  /** @type {Figures} */
  const totals = {};
  for (const [reason, rate] of samples.flatMap((sample) => Object.entries(sample.drops))) {
    if (rate > 0) totals[reason] = (totals[reason] ?? 0) + rate;
  }
  const reasons = Object.keys(totals).sort((left, right) => totals[right] - totals[left]);
  /** @type {Series<Sample>[]} */
  const series = reasons.slice(0, dropReasonsMax).sort().map((reason) =>
    [words(reason), ({ drops }) => drops[reason] ?? 0]);
  return reasons.length === 1 ? series : [["all", ({ drops }) => sum(drops)], ...series];
}

/** @type {import("./time-chart.js").ChartDefinition<Sample>[]} */
const clusterCharts = [
  {
    title: "Messages per second", format: compact, leastMaximum: 4,
    series: () => [
      ["in", ({ rates }) => rates.publishes_received_total],
      ["out", ({ rates }) => rates.publishes_sent_total],
      ["to sinks", ({ sinks }) => sinks?.rate],
    ],
  },
  {
    title: "Connections", format: count, leastMaximum: 4,
    series: () => [["clients", ({ gauges }) => gauges.sessions_connected]],
  },
  {
    title: "Latency", format: duration, leastMaximum: 0.001,
    series: () => [
      ["PUBACK p50", ({ p50 }) => p50.puback],
      ["PUBACK p99", ({ p99 }) => p99.puback],
      ["delivery p99", ({ p99 }) => p99.delivery],
    ],
  },
  { title: "Drops per second", format: compact, leastMaximum: 4, series: dropSeries },
  {
    title: "Client bytes per second", format: compact, leastMaximum: 1000,
    series: () => [
      ["in", ({ rates }) => rates.bytes_received_total],
      ["out", ({ rates }) => rates.bytes_sent_total],
    ],
  },
  {
    title: "Storage latency", format: duration, leastMaximum: 0.001,
    series: () => [
      ["Raft commit p99", ({ p99 }) => p99.raftCommit],
      ["fsync p99", ({ p99 }) => p99.fsync],
    ],
  },
  {
    title: "New connections per second", format: compact, leastMaximum: 4,
    series: () => [["accepted", ({ rates }) => rates.connections_accepted_total]],
  },
  {
    title: "Memory in MiB", format: compact, leastMaximum: 4,
    series: () => [
      ["used", ({ gauges }) => gauges.memory_used_bytes / 2 ** 20],
      ["unsent messages", ({ gauges }) => gauges.memory_buffered_bytes / 2 ** 20],
    ],
  },
];

export class HistoryCharts {
  /**
   * @param {AbortSignal} signal
   * @param {{node?: string, tenant?: string}} [query] by default, the sum of all nodes
   */
  constructor(signal, query, path = "/cluster/history", charts = clusterCharts) {
    /** @private */
    this.source = { path, query };
    /** @private */
    this.period = longestPeriod;
    /**
     * @private
     * @type {SampleList}
     */
    this.history = { time: 0, samples: [] };
    /** @private */
    this.views = charts.map((chart) => new TimeChart({ ...chart, gapMilliseconds }, signal));
    /** @private */
    this.note = el("small");
    const chooser = switcher("Period", Object.keys(periods), this.period, (period) => {
      this.period = period;
      this.draw();
    });
    this.element = stack(el("div", { class: "row compact" }, chooser, this.note),
      grid("halves", this.views.map((view) => view.element)));
    window.addEventListener("themechange", () => this.draw(), { signal });
  }

  /** Loads the samples that are new, and returns the newest one. */
  async load() {
    const { source, history: old } = this;
    const since = old.time > 0 ? old.time - rereadMilliseconds : undefined;
    /** @type {SampleList} */
    const fresh = await get(source.path, { ...source.query, since });
    const [start, end] = [fresh.time - periods[longestPeriod], fresh.samples[0]?.time ?? Infinity];
    const kept = old.samples.filter((sample) => sample.time > start && sample.time < end);
    this.history = { ...fresh, samples: [...kept, ...fresh.samples] };
    return fresh.samples.at(-1);
  }

  draw() {
    const { history } = this;
    const start = history.time - periods[this.period];
    const samples = history.samples.filter((sample) => sample.time >= start);
    for (const view of this.views) view.draw(samples);
    fill(this.note,
      samples.length === 0 && "No samples yet. A running node takes one every ten seconds.",
      samples.some(({ partial }) => partial) && "Dashed lines lack the figures of some nodes.");
  }
}
