// Helps to write rules: a form that makes one, and a summary of the syntax.

import { openDialog } from "./dialog.js";
import { el, fill } from "./dom.js";
import { input, select, valuesIn } from "./forms.js";
import { codeBlock, disclosure, grid, notice, stack, withCode } from "./widgets.js";

/** @param {string} word */
const quoted = (word) => `"${word.replace(/["\\]/g, "\\$&")}"`;

/** @param {Values} values */
function ruleOf({ effect, actions, filter, user, client, network }) {
  const conditions = Object.entries({ user, client, network })
    .map(([name, value]) => [name, value.trim().replace(/\s*,\s*/g, ",")])
    .filter(([, value]) => value !== "")
    .map(([name, value]) => `${name}=${/[\s"\\]/.test(value) ? quoted(value) : value}`);
  const topic = actions !== "connect" && (/[\s"\\=]/.test(filter) ? quoted(filter) : filter);
  return [effect, actions, topic, ...conditions].filter(Boolean).join(" ");
}

/** @type {Record<string, string>} */
const mosquittoAccess = { "publish,subscribe": "readwrite", publish: "write", subscribe: "read" };

/**
 * Undefined for a rule that mosquitto's format cannot express.
 * @param {Values} values
 */
function mosquittoLinesOf({ effect, actions, filter, user, client, network }) {
  const granted = mosquittoAccess[actions];
  const access = effect === "allow" ? granted : granted === "readwrite" && "deny";
  const users = user.split(",").map((name) => name.trim()).filter(Boolean);
  if (!access || client.trim() || network.trim()) return undefined;
  // A user's own lines decide before any pattern, so a denying pattern would not hold.
  if (users.length === 0) return effect === "allow" ? `pattern ${access} ${filter}` : undefined;
  if (filter.includes("%c") || users.some((name) => name.endsWith("*"))) return undefined;
  return users.map((name) => `user ${name}\ntopic ${access} ${filter.split("%u").join(name)}`)
    .join("\n");
}

const mosquittoLimits = "In mosquitto's format, a rule names only whole user names, %c needs a "
  + "rule for any user, and a denial must name its users and cover both publish and subscribe.";

/**
 * The first matching rule decides, so a denial goes before the other rules, and a permission after.
 * @param {string} text
 * @param {string} rule
 * @param {boolean} hasFile whether a new set must leave the clients what a rule file allows
 */
function withRule(text, rule, hasFile) {
  const isDenial = rule.startsWith("deny");
  const lines = (text.trimEnd() || `default ${isDenial || hasFile ? "allow" : "deny"}`).split("\n");
  const first = lines.findIndex((line) => /^\s*(allow|deny)\s/.test(line));
  lines.splice(isDenial && first >= 0 ? first : lines.length, 0, rule);
  return `${lines.join("\n")}\n`;
}

/**
 * @param {{text: string, format: string}} draft the rules so far
 * @param {string | undefined} user the user to fill in
 * @param {RuleFile | undefined} file
 * @param {(text: string) => void} onAdded
 */
export function askForRule({ text, format }, user, file, onAdded) {
  const write = format === "mosquitto" ? mosquittoLinesOf : ruleOf;
  const preview = el("div", { class: "payload mono" });
  const fields = stack(
    file && notice("warn", `The rule file ${file.path} also applies. A rule here cannot allow what `
      + "that file denies."),
    grid("fields",
      select("Effect", "effect", [["allow", "Allow"], ["deny", "Deny"]]),
      select("Action", "actions", [["publish,subscribe", "publish and subscribe"],
        ["publish", "publish"], ["subscribe", "subscribe"], ["connect", "connect"]])),
    input("Topic filter", "filter", { placeholder: "devices/%c/#" },
      "%c stands for the client ID, and %u for the user."),
    grid("fields",
      input("Users", "user", { value: user, placeholder: "any" }, "Such as ann,bob"),
      input("Client IDs", "client", { placeholder: "any" }, "Such as pump-*")),
    input("Networks", "network", { placeholder: "any" }, "Such as 10.0.0.0/8"),
    preview);
  const showRule = () => fill(preview, write(valuesIn(fields)) ?? mosquittoLimits);
  fields.addEventListener("input", showRule);
  openDialog({ title: "Add a rule", action: "Add to draft" }, fields, async (values) => {
    if (values.actions !== "connect" && !values.filter) throw new Error("enter a topic filter");
    const rule = write(values);
    if (!rule) throw new Error(mosquittoLimits);
    onAdded(format === "mosquitto" ? `${`${text.trimEnd()}\n\n${rule}`.trimStart()}\n`
      : withRule(text, rule, file !== undefined));
  });
  showRule();
}

export const ruleSyntax = () => disclosure("How to write rules",
  codeBlock([
    "default deny", "deny connect client=test-*", "allow publish,subscribe devices/%c/#",
    "allow subscribe plant/# user=ann,bob network=10.0.0.0/8",
  ].join("\n")),
  el("p", {}, withCode("The first rule that matches decides, and otherwise `default`. The "
    + "conditions are `user=`, `client=`, `tenant=`, `network=`, `qos=` and `retain=`. In a "
    + "filter, `%c`, `%u` and `%t` stand for the client ID, the user and the tenant.")),
  el("p", {}, "The node's rule file, the rules for all tenants and the tenant's own rules must all "
    + "allow an action."));
