"""Draws the results as SVG charts. Each panel has its own linear scale, which starts at zero."""

import dataclasses
import html

from . import rows
from .results import Results, Run
from .tables import quantity

WIDTH = 900
LINE_HEIGHT = 20
CHARACTER_WIDTH = 7
VALUE_WIDTH = 80
COLOURS = {rows.APUS: "#0b62c4", rows.FORWARDER: "#d0d4d9"}
PEER_COLOUR = "#7d8590"
CURVES = {
    "p50": "PUBACK, p50", "p99": "PUBACK, p99 of the worst second in ten", "backlog": "Backlog, messages",
    "cores": "CPU, cores", "memory": "Memory, MiB", "written": "Written to disk so far, MiB",
}


@dataclasses.dataclass
class Panel:
    """Each bar has a broker and a value."""

    title: str
    metric: str
    bars: list[tuple[str, float]]


def text(x: float, y: float, words: str, style: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}"{style}>{html.escape(words)}</text>\n'


def draw_panel(panel: Panel, left: int, top: int, width: int) -> str:
    axis = left + 10 + CHARACTER_WIDTH * max(14, *(len(broker) for broker, _ in panel.bars))
    scale = (left + width - axis - VALUE_WIDTH) / (max(value for _, value in panel.bars) or 1)
    parts = [text(left, top + 14, panel.title, ' font-weight="bold"')]
    for index, (broker, value) in enumerate(panel.bars, 1):
        y, length = top + index * LINE_HEIGHT + 2, max(value * scale, 1)
        parts += [
            text(axis - 6, y + 12, broker, ' text-anchor="end"'),
            f'<rect x="{axis}" y="{y}" width="{length:.1f}" height="15" fill="{COLOURS.get(broker, PEER_COLOUR)}"/>\n',
            text(axis + length + 6, y + 12, quantity(panel.metric, value)),
        ]
    return "".join(parts)


def draw(title: str, panels: list[Panel], columns: int) -> str:
    parts, top, width = [text(12, 24, title, ' font-size="15" font-weight="bold"')], 40, (WIDTH - 24) // columns
    for first in range(0, len(panels), columns):
        line = panels[first:first + columns]
        parts += [draw_panel(panel, 12 + index * width, top, width) for index, panel in enumerate(line)]
        top += (max(len(panel.bars) for panel in line) + 2) * LINE_HEIGHT
    return document(title, parts, top)


def draw_timeline(title: str, timeline: list[Run]) -> str:
    """One curve over the minutes of the run for each of `CURVES`."""
    parts = [text(12, 24, title, ' font-size="15" font-weight="bold"')]
    width, height, seconds = WIDTH // 2 - 110, 90, timeline[-1]["at"] or 1
    bottom = 0
    for index, (metric, name) in enumerate(CURVES.items()):
        left, bottom = 80 + index % 2 * WIDTH // 2, (index // 2 + 1) * (height + 65)
        peak = max(one[metric] for one in timeline) or 1
        points = " ".join(
            f"{left + one['at'] / seconds * width:.1f},{bottom - one[metric] / peak * height:.1f}" for one in timeline)
        parts += [
            text(left, bottom - height - 10, name, ' font-weight="bold"'),
            text(left - 6, bottom - height + 6, quantity(metric, peak), ' text-anchor="end"'),
            text(left - 6, bottom, "0", ' text-anchor="end"'),
            *(text(left + at / seconds * width, bottom + 15, f"{at // 60} min", ' text-anchor="middle"')
              for at in range(0, int(seconds) + 1, 60)),
            f'<path d="M{left} {bottom - height}v{height}h{width}" fill="none" stroke="{PEER_COLOUR}"/>\n',
            f'<polyline points="{points}" fill="none" stroke="{COLOURS[rows.APUS]}" stroke-width="2"/>\n',
        ]
    return document(title, parts, bottom + 30)


def document(title: str, parts: list[str], top: int) -> str:
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {top}" width="{WIDTH}" role="img" '
        f'font-family="sans-serif" font-size="12" fill="#1f2328"><title>{html.escape(title)}</title>\n'
        f'<rect width="{WIDTH}" height="{top}" fill="#fff"/>\n{"".join(parts)}</svg>\n')


def render(results: Results) -> dict[str, tuple[str, str]]:
    """The title and the SVG of each chart, by name. The SVG is empty if nothing was measured."""
    panels = [
        Panel(row.title, "cpu", [(broker, value) for broker in results.runs[row.name]
                                 if (value := results.median(row.name, broker, "cpu")) is not None])
        for row in rows.ROWS if row.table == "fleet" and results.median(row.name, rows.APUS, "cpu")]
    fleets, lasting = "Fleets: broker CPU per delivery", "A long run with a backlog"
    return {"fleet-cpu": (fleets, draw(fleets, panels, columns=2) if panels else ""),
            "timeline": (lasting, draw_timeline(lasting, results.timeline) if results.timeline else "")}
