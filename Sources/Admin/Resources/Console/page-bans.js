// The stored bans of a tenant and of the whole cluster.

import { seesCluster } from "./access.js";
import { request } from "./api.js";
import { openDialog } from "./dialog.js";
import { dateTime } from "./format.js";
import { button, checkbox, input, select } from "./forms.js";
import { go } from "./location.js";
import { pagedTable } from "./table.js";
import { confirmChange } from "./toast.js";
import { card, mono } from "./widgets.js";

/** @type {[BanKind, string][]} */
const kinds = [
  ["client", "Client ID"], ["user", "User"], ["address", "Address"], ["network", "Network"],
];

/** @type {[string, string][]} */
const durations = [
  ["600", "10 minutes"], ["3600", "1 hour"], ["86400", "1 day"], ["604800", "1 week"],
  ["", "until it is lifted"],
];

/** @param {Ban} ban */
const kindOf = (ban) => kinds.find(([kind]) => ban[kind] !== undefined) ?? kinds[0];

/** @param {PageContext} context */
export function bansPage({ tenant, reload }) {
  /** @param {Ban} ban */
  function liftButton(ban) {
    const [kind] = kindOf(ban);
    const ask = () => openDialog({ title: "Lift this ban?", action: "Lift" }, mono(ban[kind]),
      async () => {
        await request("DELETE", "/bans", { tenant: ban.tenant, [kind]: ban[kind] });
        confirmChange("The ban has been lifted.");
        reload();
      });
    return button("Lift", ask, { role: "operator", subject: ban[kind] });
  }

  /** @type {Column<Ban>[]} */
  const columns = [
    ["Kind", (ban) => kindOf(ban)[1], "nowrap"],
    ["Banned", (ban) => mono(ban[kindOf(ban)[0]])],
    ["Reason", (ban) => mono(ban.reason)],
    ["Ends", (ban) => (ban.expiresAt === undefined ? "never" : dateTime(ban.expiresAt)), "nowrap"],
    ["", liftButton, "number"],
  ];
  const add = button("Add ban", () => askForBan(tenant), { role: "operator" });
  const none = "No ban is stored. Bans in a ban file are not listed.";
  return [
    card({ title: "In this tenant", actions: add }, pagedTable("/bans", { tenant }, columns, none)),
    seesCluster() && card({ title: "In all tenants" }, pagedTable("/bans", {}, columns, none)),
  ];
}

/**
 * @param {string} tenant
 * @param {string} [client] the client ID to fill in
 */
export function askForBan(tenant, client) {
  openDialog({ title: "Add a ban", action: "Ban", isDestructive: true }, [
    select("Kind", "kind", kinds),
    input("Client ID, user, address or network", "value", { value: client, required: true }),
    select("Duration", "seconds", durations, "3600"),
    input("Reason", "reason"),
    seesCluster() && checkbox("Apply to all tenants", "everywhere"),
  ], async ({ kind, value, seconds, reason, everywhere }) => {
    const response = await request("POST", "/bans", { tenant: everywhere ? undefined : tenant }, {
      [kind]: value, durationSeconds: Number(seconds) || undefined, reason: reason || undefined,
    });
    confirmChange("The ban is in force.", response);
    go("bans", { tenant });
  });
}
