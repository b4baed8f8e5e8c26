// A line chart of samples over time, drawn by Chart.js.

import { el, fill } from "./dom.js";
import { time } from "./format.js";
import { dot, seriesClass } from "./nodes.js";
import { card } from "./widgets.js";

/** The time axis starts at this width, and grows with the history. */
const shortestWindowMilliseconds = 60000;
const tickSeconds = [20, 60, 120, 300, 600, 1200, 3600, 21600, 86400];
const tickPixelsMin = 70;

/**
 * @template Item
 * @typedef {object} ChartDefinition
 * @property {string} title
 * @property {(value: number | undefined) => string} format
 * @property {number} [leastMaximum] if given, the value axis reaches from 0 at least this far
 * @property {number} [gapMilliseconds] samples that are further apart are not connected
 * @property {(samples: Item[]) => Series<Item>[]} series
 */

/** @template {{time: number, partial?: boolean}} Item */
export class TimeChart {
  /**
   * @param {ChartDefinition<Item>} definition
   * @param {AbortSignal} signal releases the chart
   */
  constructor(definition, signal) {
    /** @private */
    this.definition = definition;
    /** @private */
    this.legend = el("div", { class: "row legend" });
    const canvas = el("canvas", { role: "img", "aria-label": `Chart: ${definition.title}` });
    this.element = card({ title: definition.title, actions: this.legend },
      el("div", { class: "chart" }, canvas));
    const options = chartOptions(definition, Date.now() - shortestWindowMilliseconds, Date.now());
    /** @private */
    this.chart = new Chart(canvas, { type: "line", data: { datasets: [] }, options });
    signal.addEventListener("abort", () => this.chart.destroy());
  }

  /** @param {Item[]} samples oldest first. Partial ones are drawn with a dashed line. */
  draw(samples) {
    const newest = samples.at(-1);
    if (!newest) return;
    const series = this.definition.series(samples);
    fill(this.legend, series.map(([label, read], index) =>
      el("span", {}, dot(index), label, el("b", {}, this.definition.format(read(newest))))));
    const { gapMilliseconds = Infinity } = this.definition;
    /** @type {{x: number, sample?: Item}[]} A slot without a sample interrupts the lines. */
    const slots = samples.flatMap((sample, at) => [
      { x: sample.time, sample },
      ...(samples[at + 1]?.time - sample.time > gapMilliseconds ? [{ x: sample.time + 1 }] : []),
    ]);
    this.chart.data.datasets = series.map(([label, read], index) => {
      const colour = themeColour("--tone", seriesClass(index));
      const values = slots.map(({ sample }) => sample && read(sample));
      return {
        label,
        data: slots.map(({ x }, at) => ({ x, y: values[at] ?? null })),
        borderColor: colour,
        backgroundColor: colour.replace("rgb(", "rgba(").replace(")", ", 0.07)"),
        fill: "start",
        // A value without neighbours has no line.
        pointRadius: values.map((_, at) =>
          ((values[at - 1] ?? values[at + 1]) === undefined ? 2 : 0)),
        segment: {
          borderDash: (/** @type {{p1DataIndex: number}} */ { p1DataIndex }) =>
            (slots[p1DataIndex]?.sample?.partial ? [4, 4] : undefined),
        },
      };
    });
    const span = Math.max(newest.time - samples[0].time, shortestWindowMilliseconds);
    this.chart.options = chartOptions(this.definition, newest.time - span, newest.time);
    this.chart.update();
  }
}

/**
 * Resolves a colour of theme.css to `rgb(…)`, which a canvas understands.
 * @param {string} property
 * @param {string} [className]
 */
function themeColour(property, className) {
  const probe = document.body.appendChild(el("span", { class: className }));
  probe.style.color = `var(${property})`;
  const { color } = getComputedStyle(probe);
  probe.remove();
  return color;
}

/**
 * @param {ChartDefinition<any>} definition
 * @param {number} min
 * @param {number} max
 */
function chartOptions({ format, leastMaximum }, min, max) {
  const font = { family: getComputedStyle(document.body).fontFamily, size: 11 };
  const ticks = { color: themeColour("--muted"), font, maxRotation: 0, padding: 6 };
  let step = 0;
  /** @param {{ticks: {value: number}[], chart: {width: number}}} axis */
  const placeTicks = (axis) => {
    const least = ((max - min) * tickPixelsMin) / Math.max(axis.chart.width, tickPixelsMin);
    step = tickSeconds.map((seconds) => 1000 * seconds).find((one) => one >= least) ?? least;
    axis.ticks = [];
    for (let value = Math.ceil(min / step) * step; value <= max; value += step) {
      axis.ticks.push({ value });
    }
  };
  /** @param {number} value */
  const tickText = (value) => (step < 60000 ? time(value) : time(value).slice(0, -3));
  /** @typedef {{dataset: {label: string}, parsed: {x: number, y: number}}} Point */
  const callbacks = {
    title: (/** @type {Point[]} */ [point]) => time(point.parsed.x),
    label: (/** @type {Point} */ point) => `${point.dataset.label}: ${format(point.parsed.y)}`,
  };
  return {
    animation: false,
    maintainAspectRatio: false,
    interaction: { mode: "index", intersect: false },
    elements: {
      point: { radius: 0 }, line: { borderWidth: 2, cubicInterpolationMode: "monotone" },
    },
    plugins: { legend: { display: false }, tooltip: { callbacks } },
    scales: {
      x: {
        type: "linear", min, max, afterBuildTicks: placeTicks,
        grid: { display: false, drawBorder: false },
        ticks: { ...ticks, callback: tickText },
      },
      y: {
        beginAtZero: leastMaximum !== undefined, suggestedMax: leastMaximum,
        grid: { color: themeColour("--border"), drawBorder: false, drawTicks: false },
        ticks: { ...ticks, maxTicksLimit: 5, callback: (/** @type {number} */ y) => format(y) },
      },
    },
  };
}
