// The alerts that hold now.

import { get } from "./api.js";
import { timeColumn } from "./columns.js";
import { live } from "./live.js";
import { gapNotice, reporter } from "./nodes.js";
import { table } from "./table.js";
import { annotated, badge, card, withCode } from "./widgets.js";

/**
 * @param {Alert} alert
 * @returns {Tone}
 */
export const alertTone = ({ severity }) => (severity === "critical" ? "bad" : "warn");

/** @type {Column<Alert>[]} */
const columns = [
  ["Severity", (alert) => badge(alertTone(alert), alert.severity)],
  ["Name", (alert) => alert.name, "nowrap"],
  ["Problem", (alert) => annotated(alert.summary, withCode(alert.action)), "long wide"],
  ["Where", (alert) => annotated(alert.node === undefined ? "cluster" : reporter(alert),
    alert.tenant && `tenant ${alert.tenant}`), "nowrap"],
  timeColumn("Since", (alert) => alert.since),
];

/** @param {PageContext} context */
export function alertsPage({ signal }) {
  return live(signal, () => get("/cluster/alerts"), (list) =>
    [gapNotice(list), card({}, table(columns, list.items, "There is no alert."))]);
}
