// Builds elements. Strings always become text nodes, so users' text is never parsed as HTML.

/**
 * Creates an element. A function in `attributes` listens to the event of that name. False and
 * undefined omit an attribute.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Attributes} attributes
 * @param {Content[]} content
 * @returns {HTMLElementTagNameMap[Tag]}
 */
export function el(tag, attributes = {}, ...content) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") {
      element.addEventListener(name, value);
    } else if (value !== false && value !== undefined) {
      element.setAttribute(name, value === true ? "" : String(value));
    }
  }
  element.append(...nodes(content));
  return element;
}

/**
 * @param {Content} content
 * @returns {(Node | string)[]}
 */
function nodes(content) {
  if (Array.isArray(content)) return content.flatMap(nodes);
  if (content === false || content === undefined) return [];
  return [content instanceof Node ? content : String(content)];
}

/**
 * Replaces the content of `container`. If the keyboard focus was inside, it moves to the control
 * with the same label or target, so that a refresh does not interrupt keyboard users.
 * @param {Element} container
 * @param {Content[]} content
 */
export function fill(container, ...content) {
  const children = nodes(content);
  const old = container.childNodes;
  // Inserting an element again would reset its scroll position.
  if (old.length === children.length && children.every((child, at) => child === old[at])) return;
  const focused = document.activeElement;
  const label = focused && container.contains(focused) ? labelOf(focused) : undefined;
  container.replaceChildren(...children);
  if (label === undefined) return;
  const controls = [...container.querySelectorAll("a, button, summary, [tabindex]")];
  const successor = controls.find((control) => labelOf(control) === label);
  if (successor instanceof HTMLElement) successor.focus({ preventScroll: true });
}

/** @param {Element} control */
function labelOf(control) {
  return control.getAttribute("aria-label") ?? control.getAttribute("href") ?? control.textContent;
}
