// Buttons, input fields and forms.

import { hasRole } from "./access.js";
import { el, fill } from "./dom.js";
import { errorText } from "./format.js";
import { toast } from "./toast.js";
import { errorNotice, stack } from "./widgets.js";

/**
 * @typedef {object} ButtonOptions
 * @property {Role} [role] the lowest role for which the button is enabled
 * @property {string} [style]
 * @property {boolean} [disabled]
 * @property {string} [subject] what the button acts on, for screen readers
 */

/**
 * @param {string} label
 * @param {ButtonOptions} options
 * @returns {Attributes}
 */
function buttonAttributes(label, { role = "viewer", style, disabled, subject }) {
  return {
    class: style,
    disabled: disabled || !hasRole(role),
    title: !hasRole(role) && `This needs a key with the role ${role}.`,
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
 */
export const field = (label, control) =>
  el("label", { class: "field" }, el("span", {}, label), control);

/**
 * @param {string} label
 * @param {string} name
 * @param {Attributes} [attributes]
 */
export function input(label, name, attributes) {
  const literal = { autocomplete: "off", autocapitalize: "off", spellcheck: "false" };
  return field(label, el("input", { name, ...literal, ...attributes }));
}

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
    const values = /** @type {Values} */ (Object.fromEntries(new FormData(element)));
    runOnce(element, () => submit(values), (error) => fill(errors, errorNotice(error)));
  });
  return element;
}
