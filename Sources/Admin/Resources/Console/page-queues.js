// Shared groups, and the sessions with the longest queues.

import { numberColumn } from "./columns.js";
import { bytes, count } from "./format.js";
import { button } from "./forms.js";
import { askForGroup, askToWithdraw } from "./group-form.js";
import { consumerTable } from "./page-consumers.js";
import { pagedTable } from "./table.js";
import { badge, card, link, mono, row } from "./widgets.js";

/** @param {PageContext} context */
export function queuesPage(context) {
  const { tenant, reload, signal } = context;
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
    card({ title: "Slow consumers" },
      consumerTable({ tenant, kind: "session" }, "No message is waiting in a queue.", signal)),
  ];
}
