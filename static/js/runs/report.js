// The charts, events and map of a report, drawn like those of the live page.
import { PLOTS } from '../charts/plots.js'
import { Ledger } from './run-state.js'
import { RunView } from './run-view.js'

const { end, faults, events, back, effects, locks, logs, tones, users } = JSON.parse(document.getElementById('report-data').textContent)
const ledger = new Ledger()

events.forEach((event, i) => ledger.take({ ...event, n: i + 1 }))

// Values of the analysis replace those of the live events.
Object.assign(ledger, { over: true, back, effects, locks, logMarks: logs, end })
if (ledger.statuses) ledger.statuses.users = users
for (const fault of faults) ledger.faults.set(fault.id, { ...fault, planned: ledger.faults.get(fault.id)?.planned, from: fault.injected_at, to: fault.healed_at ?? null })

// The analysis knows which journeys make the calls. The live page has the mean of all.
PLOTS.find(({ name }) => name === 'calls').subtitle = 'per journey that makes such calls'

new RunView(ledger, { tones }).update()
