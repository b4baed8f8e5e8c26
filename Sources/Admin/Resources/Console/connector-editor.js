// The dialog that defines a sink or source.
//
// The JSON text is what gets saved. A control changes only its own member of that text, so members
// without a control are kept.

import { currentTenant } from "./access.js";
import { hasStatus, ifUnchanged, request, segment } from "./api.js";
import { commonFields, connectorKinds } from "./connector-fields.js";
import { confirmingLoss, openDialog } from "./dialog.js";
import { el, fill } from "./dom.js";
import { errorText, words } from "./format.js";
import { button, checkbox, field, input, literal, tenantInput, valuesIn } from "./forms.js";
import { go } from "./location.js";
import { parseJSON } from "./payload.js";
import { confirmChange } from "./toast.js";
import { disclosure, errorNotice, facts, grid, mono, notice, row } from "./widgets.js";

/** @typedef {import("./connector-fields.js").ConnectorField} ConnectorField */

/**
 * Sets a member. Undefined removes it, and the objects that become empty.
 * @param {Record<string, any>} object
 * @param {string[]} path
 * @param {unknown} value
 */
function setMember(object, [name, ...rest], value) {
  if (rest.length > 0) {
    if (!(object[name] instanceof Object)) object[name] = {};
    setMember(object[name], rest, value);
    if (Object.keys(object[name]).length === 0) delete object[name];
  } else if (value === undefined) {
    delete object[name];
  } else {
    object[name] = value;
  }
}

/**
 * @param {ConnectorField} described
 * @param {any} definition
 * @param {(path: string, value: unknown) => void} change
 */
function control({ path, label, type, example, hint, isRequired }, definition, change) {
  const value = path.split(".").reduce((object, name) => object?.[name], definition);
  const parts = type === "list" ? [value ?? []].flat() : [value ?? ""];
  const separator = type === "list" ? /[,\n]/ : /\n/;
  if (parts.some((part) => part instanceof Object || separator.test(part))) {
    return input(label, path, { disabled: true, value: "See the JSON below." });
  }
  /** @param {Event} event */
  function read(event) {
    const { value: text, checked } = /** @type {HTMLInputElement} */ (event.target);
    if (type === "list") change(path, text.split(",").map((one) => one.trim()).filter(Boolean));
    else change(path, (type === "flag" ? checked : text) || undefined);
  }
  if (type === "flag") return checkbox(label, path, { checked: value === true, input: read });
  return input(isRequired ? label : `${label} (optional)`, path,
    { value: parts.join(", "), placeholder: example, required: isRequired, input: read }, hint);
}

/**
 * @param {ConnectorRole} role
 * @param {object} initial
 */
function definitionFields(role, initial) {
  const kinds = connectorKinds[role];
  const controls = el("fieldset", { class: "grid halves" });
  const text = el("textarea",
    { name: "definition", rows: 10, class: "mono", "aria-label": "JSON", ...literal, input: draw },
    JSON.stringify(initial, null, 2));
  const chooser = el("select", { name: "kind", change: changeKind },
    Object.entries(kinds).map(([value, [title]]) => el("option", { value }, title)));

  /**
   * @param {string} path
   * @param {unknown} value
   */
  function change(path, value) {
    const definition = JSON.parse(text.value);
    setMember(definition, path.split("."), value);
    text.value = JSON.stringify(definition, null, 2);
  }

  function changeKind() {
    for (const kind of [...Object.keys(kinds), "custom"]) change(kind, undefined);
    draw();
  }

  function draw() {
    const definition = parseJSON(text.value);
    chooser.disabled = controls.disabled = !(definition instanceof Object);
    if (controls.disabled) return;
    chooser.value = [...Object.keys(kinds), "custom"].find((kind) => kind in definition)
      ?? chooser.value;
    const fields = [...commonFields, ...kinds[chooser.value]?.[1] ?? []];
    fill(controls, fields.map((one) => control(one, definition, change)));
  }

  draw();
  return [
    field(role === "sink" ? "Send to" : "Receive from", chooser), controls,
    disclosure("All fields as JSON", text),
  ];
}

/** @param {Values} values */
function definitionOf({ tenant, definition }) {
  try {
    return { tenant: tenant || "default", ...JSON.parse(definition) };
  } catch (error) {
    throw new Error(`the definition is not valid JSON. ${errorText(error)}`);
  }
}

function sampleFields() {
  const result = el("div", { class: "stack", role: "status" });

  async function preview() {
    const values = valuesIn(result);
    const { reason, error, output } = await request(
      "POST", `/sinks/${segment(values.name || "draft")}/test`, { tenant: currentTenant() }, {
        topic: values.sampleTopic, payload: values.samplePayload,
        definition: JSON.stringify(definitionOf(values)),
      });
    if (reason) return notice("info", `The sink would ignore this message: ${reason}.`);
    if (error) return notice("warn", `The message would become a dead letter: ${error}.`);
    const parts = Object.entries(output).map(([name, value]) =>
      [words(name), mono(typeof value === "string" ? value : JSON.stringify(value))]);
    return notice("good", "The sink would send this:", facts(Object.fromEntries(parts)));
  }

  const tryButton = button("Try", async () => fill(result, await preview().catch(errorNotice)));
  const fields = grid("halves", input("Topic", "sampleTopic"), input("Payload", "samplePayload"));
  // Otherwise Enter would save the sink.
  fields.addEventListener("keydown", (event) => {
    if (event.key !== "Enter") return;
    event.preventDefault();
    tryButton.click();
  });
  return disclosure("Try a message", fields,
    row(tryButton, el("small", {}, "Nothing is sent or saved.")), result);
}

/**
 * @param {ConnectorRole} role
 * @param {PageContext} context
 * @param {ConnectorStatus} [old]
 */
export function askForDefinition(role, { listedTenant }, old) {
  const fixed = { readonly: old !== undefined };
  openDialog({ title: old ? `Edit ${old.name}` : `Add a ${role}`, action: "Save", isWide: true }, [
    grid("halves", input("Name", "name", { value: old?.name, required: true, ...fixed }),
      tenantInput(old?.tenant ?? listedTenant, { placeholder: "default", ...fixed },
        role === "sink" && !old && "Enter * for all tenants.")),
    definitionFields(role, old?.definition ?? {}),
    role === "sink" && sampleFields(),
  ], async (values) => {
    const saved = await confirmingLoss(async (acceptLoss) => request(
      "PUT", `/${role}s/${segment(values.name)}`, { acceptLoss }, definitionOf(values),
      ifUnchanged(old?.revision))).catch((error) => {
      if (!hasStatus(error, "preconditionFailed")) throw error;
      throw new Error(`'${values.name}' ${old ? "has changed meanwhile" : "exists already"}`);
    });
    confirmChange(`The ${role} has been saved.`, saved);
    go("sinks", { tenant: listedTenant && saved.tenant });
  });
}
