// The recovery time of each run in a recovery report, against the RTO.
/* global Plotly */
import { colors } from '../colors.js'
import { plain } from '../format.js'
import { CONFIG, gridOf, showKey, styleOf } from './chart-parts.js'

const MAX_LETTERS = 44 // of a test's name beside its line
const LETTER = 6.4 // pixels
const chart = JSON.parse(document.getElementById('recovery-data').textContent)
const plot = document.getElementById('recovery-chart')
const narrow = matchMedia('(max-width: 900px)')
const shorten = (name) => (name.length > MAX_LETTERS ? `${name.slice(0, MAX_LETTERS)}…` : name)

function tracesOf({ points, tone, has_line: visible }, c) {
  const x = points.map((point) => point.x)
  const line = { color: c[tone], width: 1.8 }
  const marker = {
    color: c[tone], opacity: 1, line: { color: c[tone], width: points.map((point) => (point.is_failed ? 2 : 0)) },
    symbol: points.map((point) => (point.is_failed ? 'x-thin' : 'circle')),
    size: points.map((point) => (point.is_failed ? 8 : points.length > 60 ? 4 : 7)),
  }
  return [
    { type: 'scatter', mode: 'lines', visible, x, y: points.map((point) => (point.has_recovered ? point.y : null)), line, hoverinfo: 'skip' },
    {
      type: 'scatter', mode: 'markers', x, y: points.map((point) => point.y), marker, cliponaxis: false,
      customdata: points.map((point) => point.text.map(plain).join('<br>')), hovertemplate: '%{customdata}<extra></extra>',
    },
  ]
}

function axisOf(ticks, key, c) {
  return { ...gridOf(c), fixedrange: true, tickmode: 'array', tickvals: ticks.map((tick) => tick[key]), ticktext: ticks.map((tick) => tick.text) }
}

/** Names stand beside their lines, or below a narrow chart. */
function draw() {
  const c = colors(['ink', 'muted', 'line', 'panel', 'red', ...chart.series.map(({ tone }) => tone)])
  const named = narrow.matches ? [] : chart.series
  const room = Math.max(0, ...named.map(({ name }) => shorten(name).length * LETTER))
  Plotly.react(plot, chart.series.toReversed().flatMap((series) => tracesOf(series, c)), {
    ...styleOf(c), hovermode: 'closest', margin: { l: 84, r: room + 16, t: 4, b: 26 },
    xaxis: { ...axisOf(chart.x_ticks, 'x', c), range: [0, chart.days], showgrid: false, ticks: 'outside', tickcolor: c.line },
    yaxis: { ...axisOf(chart.y_ticks, 'y', c), range: [0, chart.top], ticklabelstandoff: 6, automargin: true },
    shapes: chart.limits.map(({ from, to, y }) => ({ type: 'line', x0: from, x1: to, y0: y, y1: y, line: { color: c.red, width: 1.3, dash: '5px,4px' } })),
    annotations: named.map(({ name, tone, label_y: y }) => ({
      x: 1, xref: 'paper', xanchor: 'left', xshift: 8, y, showarrow: false, text: plain(shorten(name)), font: { color: c[tone], size: 12 },
    })),
  }, CONFIG)
  showKey(plot.parentElement, narrow.matches ? chart.series.map(({ name, tone }) => ({ key: name, line: { color: c[tone] } })) : [])
}

draw()
narrow.addEventListener('change', draw)
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', draw)
document.addEventListener('themechange', draw)
