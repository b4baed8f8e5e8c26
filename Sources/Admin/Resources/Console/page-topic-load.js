// The topics with the most traffic, counted on all nodes while the page is open.

import { get } from "./api.js";
import { numberColumn, tenantColumns, textColumn } from "./columns.js";
import { el } from "./dom.js";
import { bytes, compact } from "./format.js";
import { form, input, submitButton, switcher } from "./forms.js";
import { live } from "./live.js";
import { go } from "./location.js";
import { gapNotice } from "./nodes.js";
import { counters } from "./page-traffic.js";
import { table } from "./table.js";
import { card, meter } from "./widgets.js";

const shownTopicsMax = 50;
const countedSeconds = 2;

/** @param {PageContext} context */
export function topicLoadPage({ query, listedTenant: tenant, signal }) {
  const titles = Object.keys(counters);
  const chosen = titles.find((title) => counters[title] === query.sort) ?? titles[0];
  const sort = counters[chosen];
  const scope = tenant ? { tenant } : { allTenants: true };
  /** @type {() => Promise<TopicRanking>} */
  const load = () => get("/traffic/topics",
    { ...scope, sort, group: query.group, seconds: countedSeconds, limit: shownTopicsMax });
  const chooser = switcher("Sort by", titles, chosen,
    (title) => go("topic-load", { tenant, sort: counters[title], group: query.group }));
  return [
    card({}, form("row", ({ group }) => go("topic-load", { tenant, sort, group }),
      input("Merge topics", "group", { value: query.group, placeholder: "cp/+/*" },
        "+ merges a level, and * keeps it."),
      submitButton("Apply"))),
    card({ title: "Per second", actions: chooser },
      live(signal, load, (ranking) => rankingTable(ranking, sort))),
  ];
}

/**
 * @param {TopicRanking} ranking
 * @param {keyof Traffic} sort
 */
function rankingTable(ranking, sort) {
  const { items, other, errorBound } = ranking;
  const rows = other[sort] > 0 ? [...items, { ...other, tenant: "", topic: "(other)" }] : items;
  const total = rows.reduce((sum, row) => sum + row[sort], 0);
  /** @type {Column<TopicRankingRow>[]} */
  const columns = [
    textColumn("Topic", (row) => row.topic),
    ...tenantColumns(),
    ["Share", (row) => meter(total > 0 ? row[sort] / total : 0, "info")],
    ...Object.entries(counters).map(([title, name]) => numberColumn(title,
      (/** @type {Traffic} */ row) => row[name], name.startsWith("bytes") ? bytes : compact)),
  ];
  return [
    gapNotice(ranking),
    table(columns, rows, "No message has passed."),
    errorBound > 0 && el("small", {},
      `There are many topics, so a row may be up to ${compact(errorBound)} per second too low.`),
  ];
}
