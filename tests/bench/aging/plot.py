"""Plots memory, start time and throughput over the number of transfers, as an SVG for light and dark pages."""

from __future__ import annotations

import math
from collections.abc import Iterator

from .results import Json
from .tables import stages

WIDTH, LEFT, RIGHT = 720, 56, 28
TOP, PANEL, GAP, BOTTOM = 78, 110, 48, 52
HEIGHT = TOP + 3 * PANEL + 2 * GAP + BOTTOM

STYLE = """
  text { font: 13px system-ui, sans-serif; fill: #24292f; }
  .back { fill: #ffffff; }
  .title { font-size: 15px; font-weight: 600; }
  .panel { font-weight: 600; }
  .note { fill: #57606a; font-size: 12px; }
  .grid { stroke: #d0d7de; }
  .line { fill: none; stroke: #0969da; stroke-width: 2; stroke-linejoin: round; }
  .point { fill: #0969da; }
  @media (prefers-color-scheme: dark) {
    text { fill: #e6edf3; }
    .back { fill: #0d1117; }
    .note { fill: #9198a1; }
    .grid { stroke: #30363d; }
    .line { stroke: #58a6ff; }
    .point { fill: #58a6ff; }
  }
"""

Series = list[tuple[float, float]]


def ticks(most: float) -> list[float]:
    """Round steps from 0 to at least `most`."""
    unit = 10 ** math.floor(math.log10(most / 4))
    step = next(unit * times for times in (1, 2, 5, 10) if most / (unit * times) <= 4)
    return [step * number for number in range(math.ceil(most / step) + 1)]


def text(x: float, y: float, content: str, style: str = "note", anchor: str = "start") -> str:
    return f'<text class="{style}" x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}">{content}</text>'


class Axis:
    """The logarithmic axis of transfers, which all panels share."""

    def __init__(self, sizes: list[float]) -> None:
        self.low, self.high = math.log10(min(sizes)) - 0.1, math.log10(max(sizes)) + 0.1

    def __call__(self, size: float) -> float:
        return LEFT + (math.log10(size) - self.low) / (self.high - self.low) * (WIDTH - LEFT - RIGHT)

    def powers(self) -> range:
        return range(math.ceil(self.low), math.floor(self.high) + 1)


def panel(title: str, series: Series, axis: Axis, top: float) -> Iterator[str]:
    steps = ticks(1.05 * max(value for _, value in series))

    def height(value: float) -> float:
        return top + PANEL * (1 - value / steps[-1])

    yield text(LEFT, top - 12, title, "panel")
    for step in steps:
        yield f'<path class="grid" d="M{LEFT} {height(step):.1f}H{WIDTH - RIGHT}"/>'
        yield text(LEFT - 8, height(step) + 4, f"{step:g}", anchor="end")
    for power in axis.powers():
        yield f'<path class="grid" d="M{axis(10**power):.1f} {top}v{PANEL}"/>'
    points = [(f"{axis(size):.1f}", f"{height(value):.1f}") for size, value in series]
    yield f'<polyline class="line" points="{" ".join(map(",".join, points))}"/>'
    for x, y in points:
        yield f'<circle class="point" cx="{x}" cy="{y}" r="{4 if len(points) < 10 else 2}"/>'


def svg(data: Json) -> str | None:
    """None unless `batches` has measured at least one size."""
    sizes = [stage for stage in stages(data, "batches") if "start_s" in stage]
    if not sizes:
        return None
    rounds = data["batches"]["load"]["rounds"]
    panels = {
        "Resident memory under load, MiB": [(one["transfers"], one["resident_bytes"] / 2**20) for one in rounds],
        "Serving again after kill -9, seconds": [(one["transfers"], one["start_s"]["median"]) for one in sizes],
        "Throughput in batches, thousand transfers/s": [(one["transfers"], one["rate"] / 1000) for one in rounds],
    }
    axis = Axis([one["transfers"] for one in rounds])
    title, cores = "Memory, start time and throughput as a ledger grows", data["conditions"]["machine"]["cores"]
    size = f'width="{WIDTH}" height="{HEIGHT}"'
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {HEIGHT}" {size} role="img">',
        f"<title>{title}</title>",
        f"<style>{STYLE}</style>",
        f'<rect class="back" {size}/>',
        text(LEFT, 22, title, "title"),
        text(LEFT, 40, f"One node and its load generator on {cores} cores"),
    ]
    for number, (name, series) in enumerate(panels.items()):
        lines += panel(name, series, axis, TOP + number * (PANEL + GAP))
    lines += [text(axis(10**power), HEIGHT - BOTTOM + 18, f"{10**power:,}", anchor="middle") for power in axis.powers()]
    lines.append(text((LEFT + WIDTH - RIGHT) / 2, HEIGHT - 12, "Transfers in the ledger (log scale)", anchor="middle"))
    return "\n".join([*lines, "</svg>\n"])
