// Shared groups, and the sessions with the longest queues.

import { segment } from "./api.js";
import { clientColumn, numberColumn, statusColumn, textColumn } from "./columns.js";
import { fill } from "./dom.js";
import { bytes, count, plural } from "./format.js";
import { button } from "./forms.js";
import { askForGroup, askToWithdraw } from "./group-form.js";
import { queueTable } from "./message.js";
import { pagedTable, readList, table } from "./table.js";
import { badge, card, empty, errorNotice, link, mono, muted, row, stack } from "./widgets.js";

/** The API does not sort by queue length, so the sessions are read in batches of this size. */
const sessionsPerScan = 10000;
const slowConsumersMax = 25;

/** @type {Column<Session>[]} */
const sessionColumns = [
  clientColumn,
  statusColumn,
  textColumn("User", (session) => session.user),
  numberColumn("Queued", (session) => session.queuedMessages),
  numberColumn("Queue size", (session) => session.queuedBytes, bytes),
];

/** @param {PageContext} context */
export function queuesPage(context) {
  const { tenant, reload } = context;
  /** @type {Column<Group>[]} */
  const columns = [
    ["Subscription", ({ name }) => link("group", { tenant, group: name }, mono(name)), "long",
      ({ name }) => name],
    ["Members online", ({ members, onlineMembers }) =>
      badge(onlineMembers > 0 ? "good" : "warn", `${count(onlineMembers)} of ${count(members)}`)],
    ["Strategy", (group) => group.strategy ?? (group.ordered ? "publisher" : "none")],
    numberColumn("In flight", (group) => group.inFlight),
    numberColumn("Backlog", (group) => group.queuedMessages),
    numberColumn("Backlog size", (group) => group.queuedBytes, bytes),
    ["", (group) => group.strategy && row(
      button("Edit", () => askForGroup(context, group), { role: "admin" }),
      button("Withdraw", () => askToWithdraw(context, group), { role: "admin" }))],
  ];
  const declare = button("Declare group", () => askForGroup(context), { role: "admin" });
  return [
    card({ title: "Shared groups", actions: row(declare, button("Refresh", reload)) },
      pagedTable("/groups", { tenant }, columns, "No client has a shared subscription.")),
    card({ title: "Slow consumers" }, slowConsumers(tenant)),
  ];
}

/** @param {string} tenant */
function slowConsumers(tenant) {
  const view = stack(empty("Loading…"));
  /** @type {Session[]} */
  let longest = [];
  let scanned = 0;

  /** @param {string} [from] */
  async function scan(from) {
    const { items, cursor } = await readList("/sessions", { tenant }, sessionsPerScan, from);
    scanned += items.length;
    longest = [...longest, ...items]
      .filter((session) => session.queuedMessages > 0)
      .sort((left, right) => right.queuedMessages - left.queuedMessages)
      .slice(0, slowConsumersMax);
    const scope = `${cursor ? "the first " : ""}${plural(scanned, "session")}`;
    fill(view,
      row(muted(`The longest queues among ${scope}.`),
        cursor !== undefined && button("Scan more", () => scan(cursor))),
      table(sessionColumns, longest, "No message is waiting in a queue."));
  }

  scan().catch((error) => fill(view, errorNotice(error)));
  return view;
}

/** @param {PageContext} context */
export function groupPage({ query: { group = "" }, tenant, reload }) {
  return [
    card({ title: ["Members of ", mono(group)], actions: button("Refresh", reload) },
      pagedTable("/sessions", { tenant, filter: group }, sessionColumns, "No member found.")),
    card({ title: "Backlog" }, queueTable(`/groups/${segment(group)}/queue`, tenant)),
  ];
}
