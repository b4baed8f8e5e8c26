// Recent drops and refused logins, by client.

import { get } from "./api.js";
import { numberColumn, tenantColumns, textColumn, timeColumn, wordColumn } from "./columns.js";
import { capitalized, count, words } from "./format.js";
import { form, input, submitButton } from "./forms.js";
import { live, slowRefreshMilliseconds } from "./live.js";
import { go } from "./location.js";
import { gapNotice, reporter } from "./nodes.js";
import { SortedTable } from "./table.js";
import { annotated, badge, card, clientLink, linkButton, mono, muted } from "./widgets.js";

const incidentsMax = 1000;

/** @type {Column<RecentDrop>[]} */
export const dropColumns = [
  timeColumn("Last", (drop) => drop.lastAt),
  ["Client ID", (drop) => annotated(clientLink(drop.clientID, drop.tenant), drop.role), undefined,
    (drop) => drop.clientID],
  ["Reason", (drop) => annotated(badge("bad", words(drop.reason)), drop.text), "long",
    (drop) => drop.reason],
  numberColumn("Messages", (drop) => drop.count),
  wordColumn("Node", reporter),
];

/** @type {Column<Refusal>[]} */
export const refusalColumns = [
  timeColumn("Last", (refusal) => refusal.lastAt),
  textColumn("Client ID", (refusal) => refusal.clientID),
  ["Reason", (refusal) => capitalized(refusal.reason), "long", (refusal) => refusal.reason],
  textColumn("User", (refusal) => refusal.user),
  ["From", (one) => annotated(mono(one.peer), `${one.listener} on ${reporter(one)}`), undefined,
    (refusal) => refusal.peer],
  numberColumn("Attempts", (refusal) => refusal.count),
];

/** @param {PageContext} context */
export const dropsPage = (context) => incidentPage(context, "drops", dropColumns,
  "No message was dropped recently.",
  ({ role, topic }) => role === "subscriber" && topic !== undefined && { topic });

/** @param {PageContext} context */
export const refusalsPage = (context) => incidentPage(context, "refusals", refusalColumns,
  "No login was refused recently.", () => ({}));

/**
 * @template {Incident} Item
 * @param {PageContext} context
 * @param {string} name that of the page and of the API's list
 * @param {Column<Item>[]} columns
 * @param {string} emptyText
 * @param {(item: Item) => Query | false} question what to ask the page Why about the client
 */
function incidentPage(context, name, columns, emptyText, question) {
  const { query: { client }, listedTenant: tenant, signal } = context;
  /** @type {Column<Item>} */
  const explain = ["", (item) => item.clientID && question(item) && linkButton(
    "why", { tenant: item.tenant, client: item.clientID, ...question(item) }, "Explain"),
  "actions"];
  const sorted = new SortedTable(
    [...columns, ...tenantColumns(), explain], emptyText, { isDescending: true });
  /** @type {() => Promise<ListPage<Item>>} */
  const load = () => get(`/${name}`, { tenant, client, limit: incidentsMax });
  return [
    card({}, form("row", (values) => go(name, { tenant, ...values }),
      input("Client ID starts with", "client", { value: client }), submitButton("Search"))),
    card({}, live(signal, load, (list) => [
      gapNotice(list),
      list.items.length === incidentsMax && muted(`The newest ${count(incidentsMax)}.`),
      sorted.show(list.items),
    ], slowRefreshMilliseconds)),
  ];
}
