"""Plots latency over offered load, as an SVG for light and dark pages."""

import math

from aging.plot import STYLE, text
from bank import spread

RATES = {"socket": [500, 2_000, 6_000, 12_000, 24_000], "http": [500, 2_000, 6_000, 12_000]}
DELAYS_MS = [0, 1]
# A median above this is a growing backlog, not a latency.
OVERLOAD_US = 100_000

LABELS = {"socket": "Unix socket", "http": "HTTP"}
WIDTH, HEIGHT, LEFT, GAP, TOP, PANEL_WIDTH, PANEL_HEIGHT = 720, 390, 56, 44, 100, 298, 236
RATE_TICKS, RATE_RANGE = [500, 2_000, 6_000, 24_000], (400, 30_000)
MS_TICKS = [0.3, 1, 3, 10, 30, 100]
MORE_STYLE = """
  .line.http { stroke: #bc4c00; }
  .point.http { fill: #bc4c00; }
  .p99_us { stroke-dasharray: 5 4; stroke-width: 1.5; }
  @media (prefers-color-scheme: dark) { .line.http { stroke: #f0883e; } .point.http { fill: #f0883e; } }
"""


def name(way, delay_ms, rate):
    return f"curve-{way}-{delay_ms}ms-{rate}"


def share(value, low, high):
    """The position on a logarithmic axis, from 0 to 1."""
    return min(1, max(0, math.log(value / low) / math.log(high / low)))


def medians(rounds, way, delay_ms, key):
    """A rate counts if the cluster kept up with it in most rounds. A round that ended before it counts as overload."""
    for rate in RATES[way]:
        found = [one.get(name(way, delay_ms, rate), [None])[0] for one in rounds]
        p50, value = (spread(one[k] if one else math.inf for one in found)["median"] for k in ("p50_us", key))
        if p50 > OVERLOAD_US:
            return
        yield rate, value / 1000


def panel(rounds, delay_ms, left):
    def x(rate):
        return left + PANEL_WIDTH * share(rate, *RATE_RANGE)

    def y(ms):
        return TOP + PANEL_HEIGHT * (1 - share(ms, MS_TICKS[0], MS_TICKS[-1]))

    yield text(left, TOP - 12, f"{delay_ms} ms added between nodes" if delay_ms else "No added delay", "panel")
    for ms in MS_TICKS:
        yield f'<path class="grid" d="M{left} {y(ms):.1f}h{PANEL_WIDTH}"/>'
        if left == LEFT:
            yield text(left - 8, y(ms) + 4, f"{ms:g} ms", anchor="end")
    for rate in RATE_TICKS:
        yield f'<path class="grid" d="M{x(rate):.1f} {TOP}v{PANEL_HEIGHT}"/>'
        yield text(x(rate), TOP + PANEL_HEIGHT + 18, f"{rate:,}", anchor="middle")
    for way in RATES:
        for key in ("p50_us", "p99_us"):
            points = [(f"{x(rate):.1f}", f"{y(ms):.1f}") for rate, ms in medians(rounds, way, delay_ms, key)]
            yield f'<polyline class="line {way} {key}" points="{" ".join(map(",".join, points))}"/>'
            yield from (f'<circle class="point {way}" cx="{cx}" cy="{cy}" r="3"/>' for cx, cy in points)


def legend():
    entries = [(way, key) for way in RATES for key in ("p50_us", "p99_us")]
    for number, (way, key) in enumerate(entries):
        left = LEFT + 160 * number
        yield f'<path class="line {way} {key}" d="M{left} 56h26"/>'
        yield text(left + 32, 60, f"{LABELS[way]}, {key[:3]}")


def svg(rounds):
    title, size = "Latency of single transfers over offered load", f'width="{WIDTH}" height="{HEIGHT}"'
    basis = "one round" if len(rounds) == 1 else f"median of {len(rounds)} rounds"
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {HEIGHT}" {size} role="img">',
        f"<title>{title}</title>",
        f"<style>{STYLE}{MORE_STYLE}</style>",
        f'<rect class="back" {size}/>',
        text(LEFT, 22, title, "title"),
        text(LEFT, 40, f"Three nodes, open loop, {basis}. A line ends before overload."),
        *legend(),
    ]
    for number, delay_ms in enumerate(DELAYS_MS):
        lines += panel(rounds, delay_ms, LEFT + number * (PANEL_WIDTH + GAP))
    lines.append(text(WIDTH / 2, HEIGHT - 12, "Offered transfers per second (both axes logarithmic)", anchor="middle"))
    return "\n".join([*lines, "</svg>\n"])
