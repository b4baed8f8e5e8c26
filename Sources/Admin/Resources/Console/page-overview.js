// The cluster's health, main figures and live charts.

import { bytes, compact, count, duration, plural, words } from "./format.js";
import { live } from "./live.js";
import { collect, collectedSamples } from "./metrics-history.js";
import { clusterHealth, loadNodes, unreachableNotice } from "./nodes.js";
import { TimeChart } from "./time-chart.js";
import { grid, tile } from "./widgets.js";

const dropReasonsMax = 3;

/** @param {Record<string, number> | undefined} values */
const sum = (values) => values && Object.values(values).reduce((total, one) => total + one, 0);

/**
 * All drops, and the reasons with the most drops in the shown time.
 * @param {Sample[]} samples
 * @returns {Series[]}
 */
function dropSeries(samples) {
  /** @type {Record<string, number>} */
  const totals = {};
  for (const [reason, rate] of samples.flatMap((sample) => Object.entries(sample.drops ?? {}))) {
    if (rate > 0) totals[reason] = (totals[reason] ?? 0) + rate;
  }
  const reasons = Object.keys(totals).sort((left, right) => totals[right] - totals[left]);
  /** @type {Series[]} */
  const series = reasons.slice(0, dropReasonsMax).sort().map((reason) =>
    [words(reason), ({ drops }) => drops && (drops[reason] ?? 0)]);
  return reasons.length === 1 ? series : [["all", ({ drops }) => sum(drops)], ...series];
}

/** @type {import("./time-chart.js").ChartDefinition[]} */
const charts = [
  {
    title: "Messages per second", format: compact, leastMaximum: 4,
    series: () => [
      ["in", ({ rates }) => rates?.publishes_received_total],
      ["out", ({ rates }) => rates?.publishes_sent_total],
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
      ["in", ({ rates }) => rates?.bytes_received_total],
      ["out", ({ rates }) => rates?.bytes_sent_total],
    ],
  },
  {
    title: "Storage latency", format: duration, leastMaximum: 0.001,
    series: () => [
      ["Raft commit p99", ({ p99 }) => p99.raftCommit],
      ["fsync p99", ({ p99 }) => p99.fsync],
    ],
  },
];

/** @param {PageContext} context */
export function overviewPage({ signal }) {
  const views = charts.map((definition) => new TimeChart(definition, signal));
  const draw = () => views.forEach((view) => view.draw(collectedSamples()));
  window.addEventListener("themechange", draw, { signal });

  /** @type {() => Promise<[NodeList, ClusterMetrics]>} */
  const load = () => Promise.all([loadNodes(), collect()]);
  return [
    live(signal, load, ([nodes, metrics]) => {
      draw();
      return [clusterHealth(nodes), unreachableNotice(metrics.silent), tiles(metrics.total)];
    }),
    grid("halves", views.map((view) => view.element)),
  ];
}

/** @param {Metrics} total */
function tiles({ values, drops }) {
  const rates = collectedSamples().at(-1)?.rates;
  return grid("tiles",
    tile("Clients", count(values.sessions_connected),
      plural(values.sessions_stored, "persistent session")),
    tile("Messages in", `${compact(rates?.publishes_received_total)}/s`,
      `${compact(values.publishes_received_total)} since start`),
    tile("Messages out", `${compact(rates?.publishes_sent_total)}/s`,
      `${compact(values.publishes_sent_total)} since start`),
    tile("Stored in queues", count(values.messages_stored), bytes(values.message_bytes_stored)),
    tile("Retained topics", count(values.retained_topics), "in all tenants"),
    tile("Dropped", compact(sum(drops)), "messages since start"));
}
