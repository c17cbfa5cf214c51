// The charts of a report, drawn like those of the live page.
/* global Plotly */
import { Charts } from './charts.js'
import { dataOf, PLOTS } from './plots.js'
import { Ledger } from './run-state.js'

const { duration, faults, events, back, effects, logs } = JSON.parse(document.getElementById('report-data').textContent)
const ledger = new Ledger()

// A report may contain only some events, so they are renumbered.
events.toSorted((a, b) => a.n - b.n).forEach((event, i) => ledger.take({ ...event, n: i + 1 }))
ledger.over = true
ledger.back = back
ledger.effects = effects
ledger.logMarks = logs
ledger.at = Math.max(ledger.at, duration ?? 0)

/** Values of the analysis replace those of the live events. */
for (const fault of faults) {
  if (fault.injected_at === null || fault.injected_at === undefined) continue
  ledger.faults.set(fault.id, { ...fault, from: fault.injected_at, to: fault.healed_at ?? null })
}

// The analysis knows which journeys make the calls. The live page has the mean of all.
PLOTS.find(({ name }) => name === 'calls').subtitle = 'for each pass of the calling journeys, 2 s mean'

/** The charts that explain the verdict or the findings are open. The others are drawn when their fold opens. */
function draw(root) {
  const telling = document.getElementById('findings')?.dataset.charts.split(' ') ?? ['latency', 'calls', 'call-rate', 'wait']
  const isOpen = ({ name }) => ['availability', 'marks', 'logs', 'leader', ...telling].includes(name)
  const data = dataOf(ledger)
  const folded = PLOTS.filter((plot) => !isOpen(plot) && plot.has(data))
  new Charts(root, ledger, { plots: PLOTS.filter(isOpen) }).draw()
  if (!folded.length) return
  const fold = document.getElementById('more-charts')
  fold.hidden = false
  fold.firstElementChild.append(`: ${folded.map(({ title }) => title.toLowerCase()).join(', ')}`)
  let more = null
  fold.addEventListener('toggle', () => {
    if (!fold.open) return
    more ??= new Charts(fold.lastElementChild, ledger, { plots: folded })
    more.draw()
    for (const chart of Object.values(more.divs)) Plotly.Plots.resize(chart) // the window may have changed while it was closed
  })
}

const root = document.getElementById('charts')
if (ledger.intervals.length) draw(root)
else if (root) root.closest('.card').hidden = true // a run that ended early has no charts
document.body.dataset.lastEvent = String(events.at(-1)?.n ?? 0)
