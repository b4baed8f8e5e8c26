// The stored bans of a tenant and of the whole cluster.

import { seesCluster, splitLogin } from "./access.js";
import { hasStatus, ifUnchanged, request } from "./api.js";
import { tenantColumns, textColumn, wordColumn } from "./columns.js";
import { openDialog } from "./dialog.js";
import { el } from "./dom.js";
import { dateTime } from "./format.js";
import { button, checkbox, input, select, tenantInput } from "./forms.js";
import { go } from "./location.js";
import { pagedTable } from "./table.js";
import { confirmChange } from "./toast.js";
import { card, facts, mono } from "./widgets.js";

/** @type {[BanKind, string][]} */
const kinds = [
  ["client", "Client ID"], ["user", "User"], ["address", "Address"], ["network", "Network"],
  ["certificate", "Certificate"],
];

/** @type {[string, string][]} */
const durations = [
  ["600", "10 minutes"], ["3600", "1 hour"], ["86400", "1 day"], ["604800", "1 week"],
  ["", "until it is lifted"],
];

/** @param {Ban} ban */
const kindOf = (ban) => kinds.find(([kind]) => ban[kind] !== undefined) ?? kinds[0];

/** @param {PageContext} context */
export function bansPage({ listedTenant, reload }) {
  /** @param {Ban} ban */
  function liftButton(ban) {
    const [kind, label] = kindOf(ban);
    const ask = () => openDialog({ title: "Lift this ban?", action: "Lift" },
      facts({ [label]: mono(ban[kind]), Tenant: ban.tenant ?? "all tenants" }),
      async () => {
        await request("DELETE", "/bans", { tenant: ban.tenant, [kind]: ban[kind] });
        confirmChange("The ban has been lifted.");
        reload();
      });
    return button("Lift", ask, { role: "operator", needsCluster: ban.locked, subject: ban[kind] });
  }

  /** @type {Column<Ban>[]} */
  const columns = [
    textColumn("Banned", (ban) => ban[kindOf(ban)[0]]),
    wordColumn("Kind", (ban) => kindOf(ban)[1]),
    ...tenantColumns(),
    textColumn("Reason", (ban) => ban.reason),
    wordColumn("Wills", (ban) => (ban.noWill ? "discarded" : "published")),
    ["Ends", ({ expiresAt }) => (expiresAt === undefined ? "never" : dateTime(expiresAt)), "nowrap",
      ({ expiresAt }) => expiresAt],
    ["", liftButton, "actions"],
  ];
  const add = button("Add ban", () => askForBan(listedTenant),
    { role: "operator", style: "primary" });
  return card({ title: "Stored bans", actions: add },
    pagedTable("/bans", { tenant: listedTenant }, columns, "No ban is stored."),
    el("small", {}, `Bans ${listedTenant ? "for all tenants and those " : ""}in a ban file `,
      "also apply, and are not listed."));
}

/**
 * @param {string | undefined} tenant
 * @param {string} [name] the name to fill in
 * @param {BanKind} [chosenKind]
 */
export function askForBan(tenant, name, chosenKind) {
  const replace = checkbox("Replace the existing ban, with its end and its reason", "replace");
  replace.hidden = true;
  const everywhere = checkbox("Ban in all tenants instead", "allTenants");
  everywhere.hidden = !seesCluster();
  openDialog({ title: "Add a ban", action: "Ban", isDestructive: true }, [
    select("Kind", "kind", kinds, chosenKind),
    input("Client ID, user, address, network or SHA-256", "value", { value: name, required: true },
      "A client ID or user must match exactly. For a prefix, write a “deny connect” rule."),
    tenantInput(tenant, { placeholder: "default" }),
    everywhere,
    select("Duration", "seconds", durations, "3600"),
    input("Reason", "reason"),
    checkbox("Discard the wills of the banned clients", "noWill"),
    replace,
  ], async (values) => {
    const { kind, value, seconds, reason } = values;
    const named = (kind === "user" && splitLogin(value).tenant) || values.tenant;
    const owner = values.allTenants ? undefined : named || "default";
    const response = await request("POST", "/bans", { tenant: owner }, {
      [kind]: value, durationSeconds: Number(seconds) || undefined, reason: reason || undefined,
      noWill: values.noWill ? true : undefined,
    }, values.replace ? {} : ifUnchanged(undefined)).catch((error) => {
      if (!hasStatus(error, "preconditionFailed")) throw error;
      replace.hidden = false;
      throw new Error(`'${value}' is banned already. Nothing was changed.`);
    });
    confirmChange(`The ban is in force in ${owner ? `tenant ${owner}` : "all tenants"}.`, response);
    go("bans");
  });
}
