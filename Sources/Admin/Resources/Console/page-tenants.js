// The list of stored tenants, and the settings of one tenant.

import { seesCluster } from "./access.js";
import { get, request, segment } from "./api.js";
import { openDialog } from "./dialog.js";
import { el, fill } from "./dom.js";
import { count } from "./format.js";
import { button, input } from "./forms.js";
import { go, pageURL } from "./location.js";
import { pagedTable, table } from "./table.js";
import { confirmChange } from "./toast.js";
import { badge, card, empty, errorNotice, mono, stack } from "./widgets.js";

/** @type {Column<Tenant>[]} */
const tenantColumns = [
  ["Name", ({ name }) => el("a", { href: pageURL("tenant", { tenant: name }) }, mono(name))],
  ["Own rules", (tenant) => (tenant.hasRules ? "yes" : "no")],
  ["Stored settings", (tenant) => count(Object.keys(tenant.settings).length), "number"],
  ["Users", (tenant) => count(tenant.users), "number"],
  ["Bans", (tenant) => count(tenant.bans), "number"],
  ["API keys", (tenant) => count(tenant.keys), "number"],
];

export function tenantsPage() {
  const ask = () => openDialog({ title: "Add a tenant", action: "Add" },
    input("Name", "name", { required: true }),
    async ({ name }) => {
      // PATCH keeps the settings of a tenant that exists already.
      const response = await request("PATCH", `/tenants/${segment(name)}`, {}, { settings: {} });
      confirmChange("The tenant has been stored.", response);
      go("tenant", { tenant: name });
    });
  return card({ title: "Stored tenants", actions: button("Add tenant", ask, { role: "admin" }) },
    pagedTable("/tenants", {}, tenantColumns,
      "No tenant is stored. Clients without a tenant belong to the tenant 'default'."));
}

/** @param {PageContext} context */
export function tenantPage({ tenant }) {
  const path = `/tenants/${segment(tenant)}`;
  const view = stack(empty("Loading…"));

  /** @param {object} patch */
  async function change(patch) {
    confirmChange("The setting has been changed.", await request("PATCH", path, {}, patch));
    await show();
  }

  async function show() {
    /** @type {Tenant} */
    const { settings, effectiveSettings = {} } = await get(path);
    const mayChange = { role: /** @type {Role} */ ("admin"), disabled: !seesCluster() };
    /** @type {Column<string>[]} */
    const columns = [
      ["Setting", (name) => [name, " ", name in settings && badge("info", "stored")]],
      ["Value", (name) => mono(String(effectiveSettings[name]))],
      ["", (name) => [
        name in settings
          && button("Reset", () => change({ reset: [name] }), { ...mayChange, subject: name }),
        " ",
        button("Change", () => askForValue(name, effectiveSettings[name], change),
          { ...mayChange, subject: name }),
      ], "number"],
    ];
    fill(view, table(columns, Object.keys(effectiveSettings), "The tenant has no settings."));
  }

  show().catch((error) => fill(view, errorNotice(error)));
  return card({}, view);
}

/**
 * @param {string} name
 * @param {unknown} current
 * @param {(patch: object) => Promise<void>} change
 */
function askForValue(name, current, change) {
  // The API reads text as the configuration file does, including units and `unlimited`.
  openDialog({ title: `Change ${name}`, action: "Save" },
    input("Value", "value", { value: String(current), required: true }),
    ({ value }) => change({ settings: { [name]: value.trim() } }));
}
