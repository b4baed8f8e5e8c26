// One tenant's traffic, and its use of quotas.

import { get, segment } from "./api.js";
import { el } from "./dom.js";
import { bytes, compact, count, missing } from "./format.js";
import { HistoryCharts } from "./history-charts.js";
import { live, slowRefreshMilliseconds } from "./live.js";
import { gapNotice } from "./nodes.js";
import { table } from "./table.js";
import { card, grid, linkButton, meter, mono, muted, tile } from "./widgets.js";

const alarmingFraction = 0.9;

/** @type {import("./time-chart.js").ChartDefinition<Sample>[]} */
const tenantCharts = [
  {
    title: "Messages per second", format: compact, leastMaximum: 4,
    series: () => [
      ["in", ({ rates }) => rates.messagesIn], ["out", ({ rates }) => rates.messagesOut],
    ],
  },
  {
    title: "Client bytes per second", format: compact, leastMaximum: 1000,
    series: () => [["in", ({ rates }) => rates.bytesIn], ["out", ({ rates }) => rates.bytesOut]],
  },
  {
    title: "Connections", format: count, leastMaximum: 4,
    series: () => [["clients", ({ gauges }) => gauges.connections]],
  },
  {
    title: "Drops per second", format: compact, leastMaximum: 4,
    series: () => [["all", ({ rates }) => rates.dropped]],
  },
];

/** @param {string} quota */
const formatOf = (quota) => (quota.endsWith("Bytes") ? bytes : count);

/** @type {Column<Quota>[]} */
const quotaColumns = [
  ["Quota", ({ name }) => mono(name)],
  ["Used", ({ name, used }) => formatOf(name)(used), "number"],
  ["Limit", ({ name, limit }) => (limit ? formatOf(name)(limit) : muted("unlimited")), "number"],
  ["Share", ({ used, limit }) => (!limit ? missing : [
    `${Math.floor(100 * used / limit)} %`,
    meter(used / limit, used / limit < alarmingFraction ? "info" : "bad"),
  ])],
];

/** @param {PageContext} context */
export function usagePage({ tenant, signal }) {
  const path = `/tenants/${segment(tenant)}`;
  const charts = new HistoryCharts(signal, {}, `${path}/history`, tenantCharts);
  /** @type {() => Promise<[TenantUsage, Sample | undefined]>} */
  const load = () => Promise.all([get(`${path}/usage`), charts.load()]);
  return [
    live(signal, load, ([usage]) => {
      charts.draw();
      return [
        gapNotice(usage),
        tiles(usage),
        card({ title: "Quotas", actions: linkButton("tenant", { tenant }, "All settings") },
          table(quotaColumns, usage.quotas, ""),
          el("small", {}, "For a quota that applies to each node, this is the fullest node.")),
      ];
    }, slowRefreshMilliseconds),
    charts.element,
  ];
}

/** @param {TenantUsage} usage */
function tiles({ tenant, connections, rates, totals }) {
  /**
   * @param {string} label
   * @param {keyof Traffic} sort
   */
  const rateTile = (label, sort, format = compact) => tile(label, `${format(rates[sort])}/s`,
    `${format(totals[sort])} since start`, "traffic", { tenant, sort });
  return grid("tiles",
    tile("Clients", count(connections), "on all nodes", "clients", { tenant }),
    rateTile("Messages in", "messagesIn"),
    rateTile("Messages out", "messagesOut"),
    rateTile("Bytes in", "bytesIn", bytes),
    rateTile("Bytes out", "bytesOut", bytes),
    tile("Dropped", compact(totals.dropped), "messages since start", "drops", { tenant }));
}
