// Groups, sinks, stream readers and sessions, with their backlogs and what blocks them.

import { get } from "./api.js";
import { numberColumn, tenantColumns } from "./columns.js";
import { el } from "./dom.js";
import { bytes, compact, count, duration, words } from "./format.js";
import { button, switcher } from "./forms.js";
import { askForGroup } from "./group-form.js";
import { live, slowRefreshMilliseconds } from "./live.js";
import { go } from "./location.js";
import { SortedTable } from "./table.js";
import {
  annotated, badge, card, empty, link, mono, muted, notice, row, withCode,
} from "./widgets.js";

/** The consumers of each kind that are shown at first, and on request. */
const perKind = { usual: 25, most: 1000 };
/** An operator has chosen these, or they pass by themselves. */
const harmlessCodes = ["offline", "paused", "starting"];

/** @type {Record<string, string | undefined>} */
const kinds = {
  All: undefined, Groups: "group", Sinks: "sink", "Stream readers": "reader", Sessions: "session",
};

/**
 * @param {Blocker} blocker
 * @returns {Tone}
 */
export const blockerTone = ({ code }) => (harmlessCodes.includes(code) ? "plain" : "bad");

/** @param {Consumer} consumer */
export const backlogText = ({ backlog }) => (backlog === undefined ? "unknown" : count(backlog));

/** @param {Consumer} consumer */
function nameCell({ kind, tenant, name, stream, filter, retentionPercent }) {
  if (kind === "group") return link("group", { tenant, group: name }, mono(name));
  if (kind === "sink") return link("sink", { tenant, role: "sink", name }, mono(name));
  const client = link("client", { tenant, client: name }, mono(name));
  return kind === "session" ? client : annotated(client, [
    el("div", {}, link("stream", { tenant, name: stream }, mono(filter))),
    Boolean(retentionPercent) && `${retentionPercent} % of the stream's keep is unread.`,
  ]);
}

/** @returns {Column<Consumer>[]} */
const columns = () => [
  ["Kind", (one) => one.kind, "nowrap"],
  ["Name", nameCell, "long", (one) => one.name],
  ...tenantColumns(),
  ["Backlog", backlogText, "number", (one) => one.backlog],
  numberColumn("Size", (one) => one.backlogBytes, bytes),
  numberColumn("Oldest", (one) => one.oldestAgeSeconds, duration),
  numberColumn("Per second", (one) => one.rate, compact),
  numberColumn("Dead letters", (one) => one.deadLetters),
  ["Blocked by", ({ blockedBy }) => blockedBy
    && annotated(badge(blockerTone(blockedBy), words(blockedBy.code)), withCode(blockedBy.text)),
  "long"],
];

/**
 * @param {Query & {limit: number}} query of `/consumers`
 * @param {Content} more offers to show more if the limit has left consumers out
 * @param {AbortSignal} signal
 */
function consumerTable(query, more, signal) {
  /** @type {() => Promise<ConsumerList>} */
  const load = () => get("/consumers", query);
  const sorted = new SortedTable(columns(), "There is no consumer to show.");
  return live(signal, load, ({ items, warnings, truncated }) => [
    warnings.map((warning) => notice("warn", "Incomplete: ", withCode(warning))),
    items.length === 0 && warnings.length > 0 ? empty("Nothing was found.") : sorted.show(items),
    truncated && row(muted(`Only the first ${count(query.limit)} of each kind are shown.`), more),
  ], slowRefreshMilliseconds);
}

/** @param {PageContext} context */
export function consumersPage(context) {
  const { query, listedTenant: tenant, signal } = context;
  const titles = Object.keys(kinds);
  const chosen = titles.find((title) => kinds[title] === query.kind) ?? titles[0];
  const stream = tenant && query.kind === "reader" ? query.stream : undefined;
  const actions = [
    switcher("Kind", titles, chosen, (title) => go("consumers", { tenant, kind: kinds[title] })),
    button("Declare group", () => askForGroup(context), { role: "admin" }),
  ];
  const scope = tenant ? { tenant } : { allTenants: true };
  const limit = query.more ? perKind.most : perKind.usual;
  const more = !query.more && button("Show more", () => go("consumers", { ...query, more: true }));
  return card({ title: stream ? ["Readers of ", mono(stream)] : "Backlogs", actions },
    consumerTable({ ...scope, kind: kinds[chosen], stream, limit }, more, signal));
}
