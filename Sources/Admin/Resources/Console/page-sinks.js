// The sinks and sources of a tenant, and one of them with its partitions and dead letters.

import { seesCluster } from "./access.js";
import { get, request, segment } from "./api.js";
import { openDialog } from "./dialog.js";
import { el } from "./dom.js";
import { count, dateTime, duration, plural } from "./format.js";
import { button, checkbox, field, input } from "./forms.js";
import { live } from "./live.js";
import { pageURL } from "./location.js";
import { pagedTable, table } from "./table.js";
import { confirmChange } from "./toast.js";
import { badge, card, facts, mono, notice, row } from "./widgets.js";

/** @typedef {"sink" | "source"} ConnectorRole */

/** @type {Record<string, Tone>} */
const tones = { running: "good", retrying: "warn", blocked: "bad", unknown: "bad" };

const examples = {
  sink: { topics: ["devices/#"], http: { url: "" } },
  source: { topics: ["commands/#"], mqtt: { address: "" } },
};

/** @type {Column<ConnectorProgress>[]} */
const progressColumns = [
  ["State", ({ state }) => badge(tones[state] ?? "plain", state)],
  ["Backlog", (one) => count(one.backlog), "number"],
  ["Oldest", (one) => duration(one.oldestAgeSeconds || undefined), "number"],
  ["Delivered", (one) => count(one.delivered), "number"],
];

/** @type {Column<DeadLetter>[]} */
const letterColumns = [
  ["Published", (letter) => dateTime(letter.publishedAt), "nowrap"],
  ["Topic", (letter) => mono(letter.topic)],
  ["Reason", (letter) => mono(letter.reason)],
  ["Payload", (letter) => mono(letter.payload?.slice(0, 200))],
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
const needs = (role, subject) => ({ role, subject, disabled: !seesCluster() });

/** @param {PageContext} context */
export const sinksPage = (context) =>
  [listCard("Sinks", "sink", context), listCard("Sources", "source", context)];

/**
 * @param {string} title
 * @param {ConnectorRole} role
 * @param {PageContext} context
 */
function listCard(title, role, context) {
  const { tenant, signal } = context;
  /** @type {Column<ConnectorStatus>[]} */
  const columns = [
    ["Name", ({ name }) => el("a", { href: pageURL("sink", { tenant, role, name }) }, name)],
    ["System", (one) => mono(`${one.kind} ${one.summary}`)],
    ...progressColumns,
    ["Dead letters", (one) => count(one.deadLetters), "number"],
    ["", (one) => actions(role, one, context), "number"],
  ];
  /** @param {ListPage<ConnectorStatus>} list */
  const render = ({ items }) => [
    items.filter((one) => one.state in tones && one.state !== "running").map((one) =>
      notice(tones[one.state], `${one.name} is ${one.state}: ${one.lastError}`)),
    table(columns, items, `This tenant has no ${role}.`),
  ];
  const add = button(`Add ${role}`, () => askForDefinition(role, context), needs("admin"));
  return card({ title, actions: add }, live(signal, () => get(`/${role}s`, { tenant }), render));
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
  return row(
    button(paused ? "Resume" : "Pause", toggle, needs("operator", name)),
    button("Edit", () => askForDefinition(role, context, status), needs("admin", name)),
    button("Delete", remove, needs("admin", name)));
}

/**
 * @param {ConnectorRole} role
 * @param {PageContext} context
 * @param {ConnectorStatus} [old]
 */
function askForDefinition(role, { tenant, reload }, old) {
  const text = JSON.stringify(old?.definition ?? examples[role], null, 2);
  /** @type {Values} */
  const condition = old ? { "If-Match": `"${old.revision}"` } : { "If-None-Match": "*" };
  openDialog({ title: old ? `Edit ${old.name}` : `Add a ${role}`, action: "Save" }, [
    !old && input("Name", "name", { required: true }),
    field("Definition", el("textarea", { name: "definition", rows: 12, class: "mono" }, text)),
  ], async ({ name, definition }) => {
    const body = { tenant, ...JSON.parse(definition) };
    await request("PUT", pathOf(role, old?.name ?? name), {}, body, condition);
    confirmChange(`The ${role} is in force.`);
    reload();
  });
}

/** @param {PageContext} context */
export function sinkPage({ query, tenant, signal, reload }) {
  const role = query.role === "source" ? "source" : "sink";
  const path = pathOf(role, query.name ?? "");
  const letters = `${path}/dead-letters`;
  /** @type {Column<ConnectorPartition>[]} */
  const columns = [
    ["Partition", (one) => count(one.partition), "number"],
    ["Owner", (one) => mono(one.owner)],
    ...progressColumns,
    ["Last error", (one) => mono(one.lastError)],
  ];
  /** @param {ConnectorStatus} status */
  const render = (status) => card({ title: status.name },
    facts({
      System: mono(`${status.kind} ${status.summary}`), Topics: mono(status.topics.join(" ")),
    }),
    table(columns, status.partitions, ""));
  async function replay() {
    const { replayed } = await request("POST", `${letters}/replay`);
    confirmChange(`${plural(replayed, "dead letter")} queued again.`);
    reload();
  }
  const purge = () => openDialog(
    { title: "Delete all dead letters?", action: "Purge", isDestructive: true }, mono(query.name),
    () => request("DELETE", letters).then(reload));
  const buttons = row(
    role === "sink" && button("Replay", replay, needs("operator")),
    button("Purge", purge, needs("admin")));
  return [
    live(signal, () => get(path, { tenant }), render),
    card({ title: "Dead letters", actions: buttons },
      pagedTable(letters, { tenant }, letterColumns, "There are no dead letters.")),
  ];
}
