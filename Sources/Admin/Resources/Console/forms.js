// Buttons, input fields and forms.

import { hasRole, seesCluster } from "./access.js";
import { el, fill } from "./dom.js";
import { errorText } from "./format.js";
import { toast } from "./toast.js";
import { errorNotice, stack } from "./widgets.js";

/**
 * @typedef {object} ButtonOptions
 * @property {Role} [role] the lowest role for which the button is enabled
 * @property {string} [style]
 * @property {boolean} [needsCluster] true if a key that is limited to a tenant may not use it
 * @property {boolean} [disabled]
 * @property {string} [subject] what the button acts on, for screen readers
 */

/**
 * @param {string} label
 * @param {ButtonOptions} options
 * @returns {Attributes}
 */
function buttonAttributes(label, { role = "viewer", needsCluster, style, disabled, subject }) {
  const obstacle = needsCluster && !seesCluster() ? "This needs a key of the whole cluster."
    : !hasRole(role) && `This needs a key with the role ${role}.`;
  return {
    class: style,
    disabled: disabled || Boolean(obstacle),
    title: obstacle,
    "aria-label": subject !== undefined && `${label} ${subject}`,
  };
}

/**
 * Runs `action` unless it is still running. A disabled control would lose the keyboard focus.
 * @param {Element} control
 * @param {() => unknown} action
 * @param {(error: unknown) => void} report
 */
async function runOnce(control, action, report) {
  if (control.hasAttribute("aria-busy")) return;
  control.setAttribute("aria-busy", "true");
  try {
    await action();
  } catch (error) {
    report(error);
  } finally {
    control.removeAttribute("aria-busy");
  }
}

/**
 * @param {string} label
 * @param {() => unknown} action its errors are shown to the user
 * @param {ButtonOptions} options
 */
export function button(label, action, options = {}) {
  const control = el("button", { type: "button", ...buttonAttributes(label, options) }, label);
  control.addEventListener("click", () =>
    runOnce(control, action, (error) => toast("bad", errorText(error))));
  return control;
}

/**
 * @param {string} label
 * @param {ButtonOptions} options
 */
export function submitButton(label, options = {}) {
  return el("button", buttonAttributes(label, { style: "primary", ...options }), label);
}

/**
 * @param {string} label
 * @param {HTMLElement} control
 * @param {Content} [hint]
 */
export const field = (label, control, hint) => el("label", { class: "field" },
  el("span", {}, label), control, hint !== undefined && el("small", {}, hint));

/** The attributes of a field whose text the browser must not correct. */
export const literal = { autocomplete: "off", autocapitalize: "off", spellcheck: "false" };

/**
 * @param {string} label
 * @param {string} name
 * @param {Attributes} [attributes]
 * @param {Content} [hint]
 */
export const input = (label, name, attributes, hint) =>
  field(label, el("input", { name, ...literal, ...attributes }), hint);

/**
 * A field that suggests the known tenants. A key that is limited to a tenant cannot change it.
 * @param {string | undefined} value
 * @param {Attributes} [attributes]
 * @param {Content} [hint]
 */
export const tenantInput = (value, attributes, hint) => input("Tenant", "tenant",
  { value, list: "tenants", readonly: !seesCluster(), ...attributes },
  seesCluster() ? hint : undefined);

/**
 * A field that filters a list while the user types.
 * @param {string} label
 * @param {(lowercased: string) => void} search
 */
export function searchBox(label, search) {
  const box = el("input",
    { type: "search", name: "search", placeholder: label, "aria-label": label, ...literal });
  box.addEventListener("input", () => search(box.value.trim().toLowerCase()));
  return box;
}

/**
 * Buttons of which one is pressed.
 * @param {string} label
 * @param {string[]} choices
 * @param {string} chosen
 * @param {(choice: string) => void} choose
 */
export function switcher(label, choices, chosen, choose) {
  const buttons = choices.map((choice) => button(choice, () => {
    mark(choice);
    choose(choice);
  }));
  /** @param {string} choice */
  function mark(choice) {
    for (const one of buttons) one.setAttribute("aria-pressed", String(one.textContent === choice));
  }
  mark(chosen);
  return el("div", { class: "switcher", role: "group", "aria-label": label }, buttons);
}

/** @param {string} [chosen] */
export const qosSelect = (chosen = "1") => select("QoS", "qos",
  [["0", "0: at most once"], ["1", "1: at least once"], ["2", "2: exactly once"]], chosen);

/**
 * @param {string} label
 * @param {string} name
 * @param {[value: string, text: string][]} choices
 * @param {string} [chosen]
 */
export function select(label, name, choices, chosen) {
  return field(label, el("select", { name },
    choices.map(([value, text]) => el("option", { value, selected: value === chosen }, text))));
}

/**
 * @param {string} label
 * @param {string} name
 * @param {Attributes} [attributes]
 */
export function checkbox(label, name, attributes) {
  const box = el("input", { type: "checkbox", name, ...attributes });
  return el("label", { class: "check" }, box, label);
}

/**
 * A form that shows the errors of `submit` below its fields.
 * @param {"row" | "stack"} layout
 * @param {(values: Values) => unknown} submit
 * @param {Content[]} content
 */
export function form(layout, submit, ...content) {
  const errors = stack();
  const element = el("form", { class: layout }, content, errors);
  element.addEventListener("submit", (event) => {
    event.preventDefault();
    fill(errors);
    runOnce(element, () => submit(valuesIn(element)), (error) => {
      fill(errors, errorNotice(error));
      errors.scrollIntoView({ block: "nearest" });
    });
  });
  return element;
}

/**
 * The values of the form that contains `element`.
 * @param {Element} element
 */
export function valuesIn(element) {
  const data = new FormData(element.closest("form") ?? undefined);
  return /** @type {Values} */ (Object.fromEntries(data));
}
