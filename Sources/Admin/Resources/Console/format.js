// Turns numbers, sizes and times into text.

const whole = new Intl.NumberFormat("en");
const short = new Intl.NumberFormat("en", { notation: "compact", maximumFractionDigits: 1 });
export const missing = "–";

/** @type {[seconds: number, name: string][]} */
const longUnits = [[86400, "d"], [3600, "h"], [60, "min"]];
/** @type {[seconds: number, name: string][]} */
const shortUnits = [[1, "s"], [1e-3, "ms"]];

/** @param {number | undefined} value */
export const count = (value) => (value === undefined ? missing : whole.format(value));

/** @param {number | undefined} value */
export const compact = (value) => (value === undefined ? missing : short.format(value));

/**
 * @param {number} value
 * @param {string} noun
 */
export const plural = (value, noun) => `${count(value)} ${noun}${value === 1 ? "" : "s"}`;

/** @param {number | undefined} value */
export function bytes(value) {
  if (value === undefined) return missing;
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(value, 1)) / 10), units.length - 1);
  return `${Number((value / 1024 ** power).toFixed(power === 0 ? 0 : 1))} ${units[power]}`;
}

/**
 * From a minute on, it is a whole number: `90 s`, `2 min`, `1 h`, `36 h`.
 * @param {number | undefined} seconds
 */
export function duration(seconds) {
  if (seconds === undefined) return missing;
  if (seconds === 0) return "0 s";
  if (seconds >= 60) {
    const [size, unit] =
      longUnits.find(([one]) => seconds >= 2 * one || seconds === one) ?? [1, "s"];
    return `${count(Math.round(seconds / size))} ${unit}`;
  }
  const [size, unit] = shortUnits.find(([one]) => seconds >= one) ?? [1e-6, "µs"];
  return `${Number((seconds / size).toPrecision(3))} ${unit}`;
}

/**
 * The local time of day.
 * @param {number} milliseconds since 1970
 */
export const time = (milliseconds) => new Date(milliseconds).toLocaleTimeString("en-GB");

/** @param {number} milliseconds since 1970 */
export function preciseTime(milliseconds) {
  return `${time(milliseconds)}.${String(milliseconds % 1000).padStart(3, "0")}`;
}

/**
 * The local date and time. Swedish notation is that of ISO 8601.
 * @param {number | undefined} milliseconds since 1970
 */
export function dateTime(milliseconds) {
  return milliseconds === undefined ? missing : new Date(milliseconds).toLocaleString("sv");
}

/**
 * The time of day, with the date unless it is today.
 * @param {number | undefined} milliseconds since 1970
 */
export function moment(milliseconds) {
  if (milliseconds === undefined) return missing;
  const isToday = new Date(milliseconds).toDateString() === new Date().toDateString();
  return isToday ? time(milliseconds) : dateTime(milliseconds);
}

/**
 * Turns `queueFull` into `queue full`, and `offlineQoS0` into `offline QoS 0`.
 * @param {string} name
 */
export function words(name) {
  const parts = name.match(/QoS|[A-Z]+(?![a-z])|[A-Z]?[a-z]+|\d+/g) ?? [];
  return parts.map((part) => (/^[A-Z][a-z]+$/.test(part) ? part.toLowerCase() : part)).join(" ");
}

/** @param {string} text */
export const capitalized = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/** Orders `pump-2` before `pump-10`. */
export const compareNames = new Intl.Collator("en", { numeric: true }).compare;

/** @param {unknown} error */
export function errorText(error) {
  return capitalized(error instanceof Error ? error.message : String(error));
}
