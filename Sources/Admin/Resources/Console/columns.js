// The kinds of sortable columns that several tables have.

import { seesCluster } from "./access.js";
import { count, moment } from "./format.js";
import { badge, clientLink, mono, presence } from "./widgets.js";

/**
 * Text that a user chose.
 * @template Item
 * @param {string} title
 * @param {(item: Item) => string | undefined} read
 * @returns {Column<Item>}
 */
export const textColumn = (title, read) => [title, (item) => mono(read(item)), undefined, read];

/**
 * @template Item
 * @param {string} title
 * @param {(item: Item) => string} read
 * @returns {Column<Item>}
 */
export const wordColumn = (title, read) => [title, read, "nowrap", read];

/**
 * @template Item
 * @param {string} title
 * @param {(item: Item) => number | undefined} read
 * @returns {Column<Item>}
 */
export const numberColumn = (title, read, format = count) =>
  [title, (item) => format(read(item)), "number", read];

/**
 * @template Item
 * @param {string} title
 * @param {(item: Item) => number | undefined} read
 * @returns {Column<Item>}
 */
export const timeColumn = (title, read) => [title, (item) => moment(read(item)), "nowrap", read];

/**
 * The tenant's column, or none for a key that is limited to a tenant.
 * @returns {Column<{tenant?: string}>[]}
 */
export const tenantColumns = () => (!seesCluster() ? [] : [[
  "Tenant", ({ tenant = "*" }) => (tenant === "*" ? badge("warn", "all tenants") : tenant),
  undefined, ({ tenant }) => tenant ?? "",
]]);

/** @type {Column<{clientID?: string, tenant?: string}>} */
export const clientColumn = [
  "Client ID", ({ clientID, tenant }) => clientLink(clientID, tenant), undefined,
  ({ clientID }) => clientID,
];

/** @type {Column<Session>} */
export const statusColumn = [
  "Status", ({ online }) => presence(online), undefined, ({ online }) => Number(!online),
];
