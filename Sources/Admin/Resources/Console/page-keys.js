// The stored API keys.

import { isOwnKey } from "./access.js";
import { request, segment } from "./api.js";
import { tenantColumns, timeColumn, wordColumn } from "./columns.js";
import { openDialog, showDialog } from "./dialog.js";
import { el } from "./dom.js";
import { capitalized, moment } from "./format.js";
import { button, input, select, tenantInput } from "./forms.js";
import { pagedTable } from "./table.js";
import { confirmChange } from "./toast.js";
import { copyButton } from "./transfer.js";
import { badge, card, codeBlock, facts, notice, row } from "./widgets.js";

/** @type {[Role, string][]} */
const roles = [
  ["viewer", "viewer: only reads"],
  ["operator", "operator: also publishes, disconnects and bans"],
  ["admin", "admin: also changes users, rules and keys"],
  ["metrics", "metrics: only reads metrics, for Prometheus"],
  ["publisher", "publisher: only publishes, for a backend"],
];

const secondsPerDay = 86400;
/** @type {[string, string][]} */
const lifetimes = [
  ["", "never"], ["1", "in a day"], ["7", "in a week"], ["30", "in 30 days"], ["90", "in 90 days"],
  ["365", "in a year"],
];

/** @param {PageContext} context */
export function keysPage(context) {
  /** @type {Column<APIKey>[]} */
  const columns = [
    ["Name", (key) => [key.name, " ", isOwnKey(key) && badge("info", "yours")], undefined,
      (key) => key.name],
    wordColumn("Role", (key) => key.role),
    ...tenantColumns(),
    timeColumn("Created", (key) => key.createdAt),
    ["Expires", (key) => (key.expired ? badge("bad", "expired") : moment(key.expiresAt)), "nowrap",
      (key) => key.expiresAt],
    timeColumn("Last used", (key) => key.lastUsedAt),
    ["", (key) => button("Delete", () => askToDelete(key, context),
      { style: "danger", subject: key.name }), "actions"],
  ];
  const add = button("Create key", () => askForKey(context), { style: "primary" });
  return card({ title: "Stored keys", actions: add },
    pagedTable("/keys", { tenant: context.listedTenant }, columns, "No key is stored."),
    el("small", {}, "The keys in a node's key file are also valid, and are not listed."));
}

/** @param {PageContext} context */
function askForKey({ listedTenant, reload }) {
  openDialog({ title: "Create an API key", action: "Create" }, [
    input("Name", "name", { required: true }, "The audit log shows it with every change."),
    select("Role", "role", roles),
    select("Expires", "days", lifetimes),
    tenantInput(listedTenant, { placeholder: "All tenants" },
      "Without a tenant, the key is valid for the whole cluster."),
  ], async ({ name, role, tenant, days }) => {
    const body = { name, role, durationSeconds: days ? Number(days) * secondsPerDay : undefined };
    /** @type {{key: string, warnings?: string[]}} */
    const { key, warnings } = await request("POST", "/keys", { tenant }, body);
    reload();
    showDialog(`The key ${name}`,
      el("p", {}, "Copy the key now. It works at once, and cannot be shown again."),
      codeBlock(key), row(copyButton("Copy key", () => key)),
      warnings?.map((warning) => notice("warn", capitalized(warning))));
  });
}

/**
 * @param {APIKey} key
 * @param {PageContext} context
 */
function askToDelete(key, { reload }) {
  openDialog({ title: "Delete this key?", action: "Delete", isDestructive: true }, [
    facts({ Name: key.name, Role: key.role, Tenant: key.tenant ?? "all tenants" }),
    isOwnKey(key) ? notice("warn", "You are signed in with this key, and will be signed out.")
      : el("p", {}, "Whoever uses it loses access at once."),
  ], async () => {
    await request("DELETE", `/keys/${segment(key.name)}`, { tenant: key.tenant });
    confirmChange("The key has been deleted.");
    reload();
  });
}
