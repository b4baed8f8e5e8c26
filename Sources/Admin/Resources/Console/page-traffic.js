// The clients with the most traffic, now or since they connected.

import { get } from "./api.js";
import { clientColumn, numberColumn, tenantColumns, textColumn, timeColumn } from "./columns.js";
import { bytes, compact, count } from "./format.js";
import { switcher } from "./forms.js";
import { live, slowRefreshMilliseconds } from "./live.js";
import { go } from "./location.js";
import { gapNotice } from "./nodes.js";
import { table } from "./table.js";
import { card } from "./widgets.js";

const shownClientsMax = 50;
const connects = "Connects";
const periods = ["Now", "Since connecting"];

/** @type {Record<string, keyof Traffic>} */
export const counters = {
  "Messages in": "messagesIn", "Messages out": "messagesOut",
  "Bytes in": "bytesIn", "Bytes out": "bytesOut",
};

/** @param {PageContext} context */
export function trafficPage({ query, listedTenant: tenant, signal }) {
  /** @type {Record<string, string>} */
  const orders = { ...counters, [connects]: "connects" };
  const titles = Object.keys(orders);
  const chosen = titles.find((title) => orders[title] === query.sort) ?? titles[0];
  const isByRate = query.order !== "total";
  /** @type {Column<RankedClient>} */
  const rateColumn = numberColumn(`${chosen} per second`, (client) => client.rate,
    chosen.startsWith("Bytes") ? bytes : compact);
  /** @type {Column<RankedClient>[]} */
  const columns = [
    clientColumn,
    ...tenantColumns(),
    textColumn("User", (client) => client.user || undefined),
    ...(isByRate ? [rateColumn] : []),
    timeColumn("Connected", (client) => client.connectedAt),
    numberColumn(connects, (client) => client.connects),
    ...Object.entries(counters).map(([title, name]) => numberColumn(title,
      (/** @type {Traffic} */ client) => client[name], name.startsWith("bytes") ? bytes : count)),
  ];
  const scope = tenant ? { tenant } : { allTenants: true };
  /** @type {() => Promise<ListPage<RankedClient>>} */
  const load = () => get("/traffic",
    { ...scope, sort: orders[chosen], rate: isByRate || undefined, limit: shownClientsMax });
  const choosers = [
    switcher("Sort by", titles, chosen,
      (title) => go("traffic", { tenant, sort: orders[title], order: query.order })),
    switcher("Period", periods, periods[isByRate ? 0 : 1], (title) => go("traffic",
      { tenant, sort: query.sort, order: title === periods[0] ? undefined : "total" })),
  ];
  return card({ title: `The top ${shownClientsMax}`, actions: choosers }, live(signal, load,
    (list) => [gapNotice(list), table(columns, list.items, "No client is connected.")],
    slowRefreshMilliseconds));
}
