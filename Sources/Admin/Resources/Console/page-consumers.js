// Groups, sinks, stream readers and sessions, with their backlogs and what blocks them.

import { get } from "./api.js";
import { tenantColumns } from "./columns.js";
import { el } from "./dom.js";
import { compact, count, duration, words } from "./format.js";
import { switcher } from "./forms.js";
import { live, slowRefreshMilliseconds } from "./live.js";
import { go } from "./location.js";
import { table } from "./table.js";
import { annotated, badge, card, link, mono, muted, notice, withCode } from "./widgets.js";

const shownPerKindMax = 25;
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
  ["Name", nameCell, "long"],
  ...tenantColumns(),
  ["Backlog", backlogText, "number"],
  ["Oldest", (one) => duration(one.oldestAgeSeconds), "number"],
  ["Per second", (one) => compact(one.rate), "number"],
  ["Dead letters", (one) => count(one.deadLetters), "number"],
  ["Blocked by", ({ blockedBy }) => blockedBy
    && annotated(badge(blockerTone(blockedBy), words(blockedBy.code)), withCode(blockedBy.text)),
  "long"],
];

/**
 * @param {Query} query of `/consumers`
 * @param {string} emptyText
 * @param {AbortSignal} signal
 */
export function consumerTable(query, emptyText, signal) {
  /** @type {() => Promise<ConsumerList>} */
  const load = () => get("/consumers", { ...query, limit: shownPerKindMax });
  return live(signal, load, ({ items, warnings, truncated }) => [
    warnings.map((warning) => notice("warn", "Incomplete: ", withCode(warning))),
    table(columns(), items, warnings.length > 0 ? "Nothing was found." : emptyText),
    truncated && muted(`Only the first ${shownPerKindMax} of each kind are shown.`),
  ], slowRefreshMilliseconds);
}

/** @param {PageContext} context */
export function consumersPage({ query, listedTenant: tenant, signal }) {
  const titles = Object.keys(kinds);
  const chosen = titles.find((title) => kinds[title] === query.kind) ?? titles[0];
  const stream = tenant && query.kind === "reader" ? query.stream : undefined;
  const chooser = switcher("Kind", titles, chosen,
    (title) => go("consumers", { tenant, kind: kinds[title] }));
  const scope = tenant ? { tenant } : { allTenants: true };
  return card({ title: stream ? ["Readers of ", mono(stream)] : "Backlogs", actions: chooser },
    consumerTable({ ...scope, kind: kinds[chosen], stream }, "There is no consumer to show.",
      signal));
}
