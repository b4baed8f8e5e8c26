// The sinks and sources, and one of them with its partitions and dead letters.

import { get, request, segment } from "./api.js";
import { tenantColumns } from "./columns.js";
import { askForDefinition } from "./connector-editor.js";
import { deadLetterCard } from "./dead-letters.js";
import { openDialog } from "./dialog.js";
import { compact, count, dateTime, duration, missing } from "./format.js";
import { button, checkbox } from "./forms.js";
import { HistoryCharts } from "./history-charts.js";
import { live } from "./live.js";
import { table } from "./table.js";
import { confirmChange } from "./toast.js";
import { badge, card, facts, link, mono, notice, row } from "./widgets.js";

/** @type {Record<string, Tone>} */
const tones = { running: "good", retrying: "warn", blocked: "bad", unknown: "bad" };

/**
 * The API reports 0 for the figures of an owner that does not respond.
 * @param {ConnectorProgress} progress
 * @param {number} figure
 */
const known = ({ state }, figure) => (state === "unknown" ? missing : count(figure));

/** @type {Column<ConnectorProgress>[]} */
const progressColumns = [
  ["State", ({ state }) => badge(tones[state] ?? "plain", state)],
  ["Backlog", (one) => known(one, one.backlog), "number"],
  ["Oldest", (one) => duration(one.oldestAgeSeconds || undefined), "number"],
  ["Delivered", (one) => known(one, one.delivered), "number"],
];

/** @type {import("./time-chart.js").ChartDefinition<Sample>[]} */
const connectorCharts = [
  {
    title: "Messages per second", format: compact, leastMaximum: 4,
    series: () => [
      ["delivered", ({ rates }) => rates.delivered],
      ["retried", ({ rates }) => rates.retried],
      ["dead letters", ({ rates }) => rates.deadLettered],
    ],
  },
  {
    title: "Backlog", format: compact, leastMaximum: 4,
    series: () => [["messages", ({ gauges }) => gauges.backlog]],
  },
];

/**
 * @param {ConnectorRole} role
 * @param {string} name
 */
const pathOf = (role, name) => `/${role}s/${segment(name)}`;

/**
 * Only a key without a tenant may change a sink or source.
 * @param {Role} role
 * @param {string} [subject]
 */
const needs = (role, subject) => ({ role, subject, needsCluster: true });

/** @param {PageContext} context */
export const sinksPage = (context) =>
  [listCard("Sinks", "sink", context), listCard("Sources", "source", context)];

/**
 * @param {string} title
 * @param {ConnectorRole} role
 * @param {PageContext} context
 */
function listCard(title, role, context) {
  const { listedTenant, signal } = context;
  /** @type {Column<ConnectorStatus>[]} */
  const columns = [
    ["Name", ({ tenant, name }) => link("sink", { tenant, role, name }, name)],
    ...tenantColumns(),
    ["System", (one) => mono(`${one.kind} ${one.summary}`), "long"],
    ...progressColumns,
    ["Dead letters", (one) => known(one, one.deadLetters), "number"],
    ["", (one) => actions(role, one, context), "actions"],
  ];
  /** @param {ListPage<ConnectorStatus>} list */
  const render = ({ items }) => [
    items.filter((one) => one.state in tones && one.state !== "running").map((one) =>
      notice(tones[one.state], `${one.name} is ${one.state}`,
        one.lastError && `: ${one.lastError}`)),
    table(columns, items, `There is no ${role}.`),
  ];
  const add = button(`Add ${role}`, () => askForDefinition(role, context),
    { ...needs("admin"), style: "primary" });
  const load = () => get(`/${role}s`, { tenant: listedTenant });
  return card({ title, actions: add }, live(signal, load, render));
}

/**
 * @param {ConnectorRole} role
 * @param {ConnectorStatus} status
 * @param {PageContext} context
 */
function actions(role, status, context) {
  const { name, paused } = status;
  async function toggle() {
    await request("POST", `${pathOf(role, name)}/${paused ? "resume" : "pause"}`);
    confirmChange(`The ${role} is ${paused ? "resumed" : "paused"}.`);
    context.reload();
  }
  const remove = () => openDialog(
    { title: `Delete this ${role}?`, action: "Delete", isDestructive: true },
    [mono(name), checkbox("Also discard its backlog and dead letters", "purge")],
    async ({ purge }) => {
      await request("DELETE", pathOf(role, name), { purge: purge ? "true" : undefined });
      confirmChange(`The ${role} has been deleted.`);
      context.reload();
    });
  return [
    button(paused ? "Resume" : "Pause", toggle, needs("operator", name)),
    button("Edit", () => askForDefinition(role, context, status), needs("admin", name)),
    button("Delete", remove, { ...needs("admin", name), style: "danger" }),
  ];
}

/**
 * A sink for all tenants keeps the dead letters of each tenant apart.
 * @param {ConnectorStatus} status
 * @param {string} shown
 */
function tenantsNotice({ name, deadLetterTenants = [] }, shown) {
  const links = deadLetterTenants.map((tenant) =>
    link("sink", { tenant, role: "sink", name }, mono(tenant)));
  return notice("info", "This sink serves all tenants",
    `. The dead letters below are those of tenant ${shown}.`,
    links.length > 0 && row("Tenants with dead letters:", links));
}

/** @param {PageContext} context */
export function sinkPage(context) {
  const { query, tenant, signal } = context;
  const role = query.role === "source" ? "source" : "sink";
  const path = pathOf(role, query.name ?? "");
  /** @type {Column<ConnectorPartition>[]} */
  const columns = [
    ["Partition", (one) => count(one.partition), "number"],
    ["Owner", (one) => mono(one.owner)],
    ...progressColumns,
    ["Last error", (one) => mono(one.lastError), "long"],
    ["At", (one) => dateTime(one.lastErrorAt), "nowrap"],
  ];
  /** @param {ConnectorStatus} status */
  const render = (status) => card(
    { title: status.name, actions: row(actions(role, status, context).slice(0, 2)) },
    status.warnings?.map((warning) => notice("warn", warning)),
    facts({
      System: mono(`${status.kind} ${status.summary}`), Topics: mono(status.topics.join(" ")),
    }),
    table(columns, status.partitions, ""),
    status.tenant === "*" && tenantsNotice(status, tenant));
  const charts = new HistoryCharts(signal, { tenant }, `${path}/history`, connectorCharts);
  return [
    live(signal, () => Promise.all([get(path, { tenant }), charts.load()]), ([status]) => {
      charts.draw();
      return render(status);
    }),
    charts.element,
    deadLetterCard({ name: query.name ?? "", path, needsCluster: true }, context),
  ];
}
