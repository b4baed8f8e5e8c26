// The alerts that hold now.

import { get } from "./api.js";
import { timeColumn } from "./columns.js";
import { live } from "./live.js";
import { gapNotice, reporter } from "./nodes.js";
import { table } from "./table.js";
import { annotated, badge, card, link, withCode } from "./widgets.js";

/**
 * The pages that name the clients behind an alert.
 * @type {Record<string, string>}
 */
const pagesOfAlerts = {
  ApusMessagesDropped: "drops", ApusClientsShed: "refusals", ApusQueueNearlyFull: "consumers",
  ApusQueueUnread: "consumers",
};

/**
 * @param {Alert} alert
 * @returns {Tone}
 */
export const alertTone = ({ severity }) => (severity === "critical" ? "bad" : "warn");

/**
 * The summary of an alert, as a link to its consumer or its clients if it has any.
 * @param {Alert} alert
 */
export function alertLink({ name, summary, tenant, consumer }) {
  if (consumer?.kind === "group") return link("group", { tenant, group: consumer.name }, summary);
  if (consumer?.kind === "reader") return link("consumers", { tenant, ...consumer }, summary);
  if (consumer) return link("sink", { tenant, role: consumer.kind, name: consumer.name }, summary);
  return name in pagesOfAlerts ? link(pagesOfAlerts[name], { tenant }, summary) : summary;
}

/** @type {Column<Alert>[]} */
const columns = [
  ["Severity", (alert) => badge(alertTone(alert), alert.severity)],
  ["Name", (alert) => alert.name, "nowrap"],
  ["Problem", (alert) => annotated(alertLink(alert), withCode(alert.action)), "long wide"],
  ["Where", (alert) => annotated(alert.node === undefined ? "cluster" : reporter(alert),
    alert.tenant && `tenant ${alert.tenant}`), "nowrap"],
  timeColumn("Since", (alert) => alert.since),
];

/** @param {PageContext} context */
export function alertsPage({ signal }) {
  return live(signal, () => get("/cluster/alerts"), (list) =>
    [gapNotice(list), card({}, table(columns, list.items, "There is no alert."))]);
}
