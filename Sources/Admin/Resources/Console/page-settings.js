// The settings and quotas of one tenant, in groups, with the changed ones first.

import { seesCluster } from "./access.js";
import { get, request, segment } from "./api.js";
import { closeDialogs, openDialog } from "./dialog.js";
import { el, fill } from "./dom.js";
import { count } from "./format.js";
import { button, input, searchBox, select } from "./forms.js";
import { loading } from "./live.js";
import { confirmChange } from "./toast.js";
import {
  annotated, card, empty, facts, linkButton, notice, row, stack, withCode,
} from "./widgets.js";

/** @typedef {(setting: Setting, patch: object) => Promise<void>} Change */

/** @type {Record<string, [size: number, name: string][] | undefined>} */
const multiples = {
  bytes: [[2 ** 30, "GiB"], [2 ** 20, "MiB"], [2 ** 10, "KiB"]],
  "bytes/s": [[2 ** 30, "GiB/s"], [2 ** 20, "MiB/s"], [2 ** 10, "KiB/s"]],
  seconds: [[86400, "d"], [3600, "h"], [60, "min"], [1, "s"]],
};

/**
 * A value with its unit. It is never rounded.
 * @param {Setting} setting
 * @param {Settings[string]} value
 */
function valueText({ unit = "" }, value) {
  if (typeof value !== "number") return String(value) || "none";
  const [size, name] = multiples[unit]?.find(([one]) => value >= one && value % one === 0)
    ?? [1, unit === "1/s" ? "per second" : unit];
  return `${count(value / size)} ${name}`.trim();
}

/** @param {PageContext} context */
export const settingsPage = ({ tenant }) => loading(settingsView(tenant));

/** @param {string} name */
async function settingsView(name) {
  const path = `/tenants/${segment(name)}`;
  /** @type {[{groups: string[], items: Setting[]}, TenantDetail]} */
  const [{ groups, items }, loaded] = await Promise.all([get("/tenant-settings"), get(path)]);
  const view = stack();
  let [tenant, search] = [loaded, ""];

  /** @type {Change} */
  async function change(setting, patch) {
    const before = tenant.effectiveSettings[setting.name];
    const response = await request("PATCH", path, {}, patch);
    tenant = await get(path);
    const after = tenant.effectiveSettings[setting.name];
    const verb = after === before ? "is still" : "is now";
    confirmChange(`${setting.name} ${verb} ${valueText(setting, after)}.`, response);
    // Closing returns the focus to the setting's button, from where `fill` passes it on.
    closeDialogs();
    draw();
    view.querySelector(":focus")?.scrollIntoView({ block: "center" });
  }

  /** @param {Setting} setting */
  const groupOf = (setting) => (setting.name in tenant.settings
    || tenant.effectiveSettings[setting.name] !== setting.default ? "Changed" : setting.group);

  function draw() {
    const found = items.filter((setting) => {
      const text = `${setting.name} ${setting.group} ${setting.description}`.toLowerCase();
      return search.split(" ").every((word) => text.includes(word));
    });
    fill(view, found.length === 0 && empty("No setting found."),
      ["Changed", ...groups].map((title) => {
        const rows = found.filter((setting) => groupOf(setting) === title)
          .map((setting) => settingRow(setting, tenant, change));
        return rows.length > 0 && card({ title }, el("div", {}, rows));
      }));
  }

  draw();
  const box = searchBox("Find a setting", (text) => {
    search = text;
    draw();
  });
  return [
    !seesCluster() && notice("info", "Only an administrator of the cluster can change these."),
    row(box, linkButton("users", { tenant: name }, "Its users"),
      linkButton("rules", { tenant: name }, "Its rules"),
      linkButton("clients", { tenant: name }, "Its clients")),
    view,
  ];
}

/**
 * @param {Setting} setting
 * @param {TenantDetail} tenant
 * @param {Change} change
 */
function settingRow(setting, tenant, change) {
  const { name } = setting;
  const value = tenant.effectiveSettings[name];
  const isStored = name in tenant.settings;
  const inherited = valueText(setting, tenant.inheritedSettings[name]);
  const override = value === tenant.inheritedSettings[name] ? "stored" : `instead of ${inherited}`;
  const origin = isStored ? override
    : value !== setting.default && "from the node's configuration";
  /** @type {import("./forms.js").ButtonOptions} */
  const options = { role: "admin", needsCluster: true, subject: name };
  const reset = () => openDialog({ title: `Reset ${name}?`, action: "Reset" },
    el("p", {}, `It returns to the configured or default value: ${inherited}.`),
    () => change(setting, { reset: [name] }));
  return el("div", { class: "setting" },
    el("div", {}, annotated(el("strong", {}, name), withCode(setting.description))),
    el("div", {}, annotated(valueText(setting, value), origin)),
    el("div", { class: "row compact" }, isStored && button("Reset", reset, options),
      button("Change", () => askForValue(setting, String(value), change), options)));
}

/**
 * @param {Setting} setting
 * @param {string} current
 * @param {Change} change
 */
function askForValue(setting, current, change) {
  const { name, type, unit, choices } = setting;
  const isChoice = type === "flag" || type === "choice";
  // The API reads text as the configuration file does, including units and `unlimited`.
  const control = isChoice ? select("Value", "value", choices.map((one) => [one, one]), current)
    : input(unit ? `Value (${unit})` : "Value", "value",
      { value: current, required: type === "number" },
      unit?.startsWith("bytes") ? "You can also write a size such as 10MiB." : undefined);
  openDialog({ title: `Change ${name}`, action: "Save" }, [
    el("p", {}, withCode(setting.description)),
    control,
    facts({
      "Valid values": isChoice ? undefined : setting.valid,
      Default: valueText(setting, setting.default),
      "Takes effect": setting.applies === "live" ? "at once" : setting.applies,
    }),
  ], ({ value }) => change(setting, { settings: { [name]: value.trim() } }));
}
