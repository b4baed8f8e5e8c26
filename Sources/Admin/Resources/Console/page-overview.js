// The cluster's health, alerts, main figures and charts. An unused one shows how to connect.

import { get } from "./api.js";
import { connectGuide } from "./connect-guide.js";
import { el, fill } from "./dom.js";
import { bytes, compact, count, plural } from "./format.js";
import { HistoryCharts, sum } from "./history-charts.js";
import { live } from "./live.js";
import { clusterHealth, gapNotice, loadNodes } from "./nodes.js";
import { alertLink, alertTone } from "./page-alerts.js";
import { card, grid, link, stack, tile } from "./widgets.js";

const shownAlertsMax = 3;

/** @param {PageContext} context */
export function overviewPage({ signal }) {
  const charts = new HistoryCharts(signal);
  const guide = guideCard(signal);
  charts.element.hidden = true;
  /** @type {() => Promise<[NodeList, ClusterMetrics, ListPage<Alert>, Sample | undefined]>} */
  const load = () =>
    Promise.all([loadNodes(), get("/cluster/metrics"), get("/cluster/alerts"), charts.load()]);
  return [
    live(signal, load, ([nodes, metrics, alerts, newest]) => {
      const isEmpty = isUnused(metrics, newest);
      guide.show(isEmpty);
      charts.element.hidden = isEmpty;
      if (!isEmpty) charts.draw();
      const gaps = gapNotice({ ...alerts, unreachableNodes: metrics.silent });
      return [banners(nodes, alertSummary(alerts.items), gaps),
        !isEmpty && tiles(metrics.total, newest)];
    }),
    guide.element,
    charts.element,
  ];
}

/**
 * A missing node also causes alerts and gaps, so these then join the banner of the health.
 * @param {NodeList} list
 * @param {...(HTMLElement | false)} others
 */
function banners(list, ...others) {
  const health = clusterHealth(list);
  if (list.nodes.every((node) => node.isReachable || node.isJoining)) return [health, others];
  for (const other of others) if (other) health.append(el("div", {}, [...other.childNodes]));
  return health;
}

/**
 * Whether every figure of the tiles is zero, on all nodes.
 * @param {ClusterMetrics} metrics
 * @param {Sample} [newest]
 */
function isUnused({ total: { values, drops }, silent }, newest) {
  const { queues = 0, delivered = 0 } = newest?.sinks ?? {};
  return silent.length === 0 && [
    values.sessions_connected, values.sessions_stored - queues, values.publishes_received_total,
    values.publishes_sent_total + delivered, values.messages_stored, values.retained_topics,
    sum(drops),
  ].every((figure) => !figure || figure < 0);
}

/**
 * The guide makes requests only while it is shown.
 * @param {AbortSignal} signal
 */
function guideCard(signal) {
  const element = stack();
  /** @type {AbortController | undefined} */
  let shown;
  signal.addEventListener("abort", () => shown?.abort());
  /** @param {boolean} isShown */
  function show(isShown) {
    if (isShown === Boolean(shown)) return;
    shown?.abort();
    shown = isShown ? new AbortController() : undefined;
    fill(element, shown && card({ title: "Connect a client" },
      el("p", {}, "Figures and charts appear here with the first client or message."),
      connectGuide(shown.signal)));
  }
  return { element, show };
}

/** @param {Alert[]} alerts the critical ones first */
function alertSummary(alerts) {
  return alerts.length > 0 && el("div", { class: `notice ${alertTone(alerts[0])}` },
    link("alerts", {}, el("strong", {}, plural(alerts.length, "alert"))),
    alerts.slice(0, shownAlertsMax).map((alert) => {
      const { nodeName: name, summary } = alert;
      return el("div", {}, name && !summary.includes(name) && `${name}: `, alertLink(alert));
    }));
}

/**
 * @param {Metrics} total
 * @param {Sample} [newest]
 */
function tiles({ values, drops }, newest) {
  const rates = newest?.rates;
  const { rate = 0, delivered = 0, queues = 0 } = newest?.sinks ?? {};
  return grid("tiles",
    tile("Clients", count(values.sessions_connected),
      plural(Math.max(values.sessions_stored - queues, 0), "persistent session"), "clients"),
    tile("Messages in", `${compact(rates?.publishes_received_total)}/s`,
      `${compact(values.publishes_received_total)} since start`, "topics"),
    tile("Messages out", `${compact(rates && rates.publishes_sent_total + rate)}/s`,
      `${compact(values.publishes_sent_total + delivered)} since start`
        + (delivered > 0 ? `, ${compact(delivered)} to sinks` : ""), "subscriptions"),
    tile("Stored in queues", count(values.messages_stored), bytes(values.message_bytes_stored),
      "consumers"),
    tile("Retained topics", count(values.retained_topics), "in all tenants", "topics",
      { retained: true }),
    tile("Dropped", compact(sum(drops)), "messages since start", "drops"));
}
