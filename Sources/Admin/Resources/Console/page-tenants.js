// The list of tenants.

import { currentTenant, selectTenant } from "./access.js";
import { hasStatus, ifUnchanged, request, segment } from "./api.js";
import { openDialog } from "./dialog.js";
import { el } from "./dom.js";
import { compact, count, plural } from "./format.js";
import { button, form, input, submitButton } from "./forms.js";
import { go } from "./location.js";
import { pagedTable } from "./table.js";
import { confirmChange } from "./toast.js";
import { badge, card, link, mono } from "./widgets.js";

/** @type {Record<Tenant["source"], [Tone, string]>} */
const sources = {
  store: ["good", "stored"], file: ["info", "configuration file"], builtIn: ["plain", "built in"],
  implicit: ["warn", "never created"],
};

/**
 * @param {string} title
 * @param {string} page the page that lists what is counted
 * @param {(tenant: Tenant) => number | undefined} read
 * @returns {Column<Tenant>}
 */
const countColumn = (title, page, read, format = count) =>
  [title, (tenant) => link(page, { tenant: tenant.name }, format(read(tenant))), "number", read];

/** @param {Tenant} tenant */
const hasRecords = ({ users, bans, keys, hasRules }) => hasRules || users + bans + keys > 0;

/** @param {Tenant} tenant */
const canBeDeleted = (tenant) => !tenant.isBeingPurged && !tenant.isDeleted
  && (["store", "implicit"].includes(tenant.source) || hasRecords(tenant));

/** @param {PageContext} context */
export function tenantsPage({ query: { search = "" }, reload }) {
  /** @type {Column<Tenant>[]} */
  const columns = [
    ["Name", ({ name }) => link("tenant", { tenant: name }, mono(name)), undefined,
      ({ name }) => name],
    ["Origin", ({ source, isBeingPurged, isDeleted }) =>
      (isBeingPurged || isDeleted ? badge("warn", isBeingPurged ? "being purged" : "deleted")
        : badge(...sources[source])),
    undefined, ({ source }) => source],
    countColumn("Connections", "clients", (tenant) => tenant.connections),
    countColumn("In/s", "usage", (tenant) => tenant.rates?.messagesIn, compact),
    countColumn("Out/s", "usage", (tenant) => tenant.rates?.messagesOut, compact),
    countColumn("Users", "users", (tenant) => tenant.users),
    countColumn("Bans", "bans", (tenant) => tenant.bans),
    countColumn("API keys", "keys", (tenant) => tenant.keys),
    countColumn("Own settings", "tenant",
      ({ settings, fileSettings }) => Object.keys({ ...fileSettings, ...settings }).length),
    ["Own rules", ({ name, hasRules }) => link("rules", { tenant: name }, hasRules ? "yes" : "no")],
    ["", (tenant) => canBeDeleted(tenant) && button(
      "Delete", () => askToDelete(tenant, reload),
      { role: "admin", style: "danger", subject: tenant.name }), "actions"],
  ];
  const add = button("Add tenant", askForTenant, { role: "admin", style: "primary" });
  return [
    card({}, form("row", (values) => go("tenants", values),
      input("Name contains", "search", { value: search }), submitButton("Search"))),
    card({ title: "Tenants", actions: add },
      pagedTable("/tenants", { rates: true }, columns, "No tenant found.",
        (tenant) => (tenant.name.includes(search) ? [tenant] : [])),
      el("small", {}, "A tenant that was never created exists only because a user or a client "
        + "names it, perhaps by a typing error. In/s and Out/s count messages.")),
  ];
}

function askForTenant() {
  openDialog({ title: "Add a tenant", action: "Add" },
    input("Name", "name", { required: true }, "Up to 64 letters, digits, “-”, “_” and “.”."),
    async ({ name }) => {
      const response = await request("PUT", `/tenants/${segment(name)}`, {}, { settings: {} },
        ifUnchanged(undefined)).catch((error) => {
        const exists = hasStatus(error, "preconditionFailed");
        throw exists ? new Error(`the tenant '${name}' exists already`) : error;
      });
      confirmChange("The tenant has been added.", response);
      go("tenant", { tenant: name });
    });
}

/**
 * @param {Tenant} tenant
 * @param {() => void} reload
 */
function askToDelete(tenant, reload) {
  const { name, users, bans, keys, hasRules } = tenant;
  openDialog({ title: `Delete the tenant ${name}?`, action: "Delete", isDestructive: true }, [
    el("p", {}, `This deletes its stored settings, ${hasRules ? "its rules, " : ""}`,
      `${plural(users, "user")}, ${plural(bans, "ban")} and ${plural(keys, "API key")}. `,
      "It also disconnects its clients, and deletes its sessions with their queues, its retained "
        + "and delayed messages, and its wills."),
    input("Type the tenant's name to confirm", "confirmation", { required: true }),
  ], async ({ confirmation }) => {
    if (confirmation !== name) throw new Error(`type '${name}' to delete this tenant`);
    /** @type {API.Purge} */
    const response = await request("DELETE", `/tenants/${segment(name)}`, { purge: true },
      undefined, { Prefer: "return=representation" });
    if (currentTenant() === name) selectTenant("default");
    // Before an upgrade is finalized, the response warns that the clients can log in again.
    const staysClosed = name !== "default" && !response.warnings?.length;
    const progress = response.complete ? "" : " Its data is being removed.";
    const refusal = staysClosed ? " Its clients are refused until you add the tenant again." : "";
    confirmChange(`The tenant has been deleted.${progress}${refusal}`, response);
    reload();
  });
}
