// The live page of a run, drawn from its numbered events.
import { Charts } from './charts.js'
import { Ledger } from './run-state.js'
import { Lanes } from './operation-lanes.js'
import { EventLog } from './log.js'
import { Orders } from './interventions.js'
import { Player } from './player.js'
import { RunMap } from './run-map.js'
import { ServiceLogs } from './service-logs.js'
import { EventSocket } from './socket.js'
import { Timeline } from './timeline.js'
import { count, label, make, moment, percent } from './format.js'
import { pill, shown as words } from './words.js'

const page = JSON.parse(document.getElementById('run-data').textContent)
const byId = (id) => document.getElementById(id)
const ledger = new Ledger()
const assessed = byId('verdict').dataset // what the run's assessment says in place of Passed
const log = new EventLog(byId('events'), assessed.word ? 'Expectations met' : '')
const timeline = new Timeline(byId('timeline'), ledger, (at) => player.go(at))
const charts = new Charts(byId('charts'), ledger, { live: true })
const map = new RunMap(byId('map-card'), ledger)
const player = new Player(byId('player'), { newest: () => ledger.at, over: () => ledger.over, changed: travel })
const orders = new Orders(ledger, () => player.moment)
const serviceLogs = new ServiceLogs(byId('logs'), (marks) => {
  ledger.logMarks = marks
  if (ledger.run) charts.request()
})
let shown = ledger // the state that the page shows: the newest, or one of the past
let logged = 0 // the number of events in the log of a past state; 0 for the newest
const fresh = []
let drawn = false
let heardAt = performance.now()
let connected = false
let socket = null

function take(event) {
  const before = ledger.last
  if (!ledger.take(event)) return false
  if (ledger.last > before) fresh.push(event)
  return true
}

function show() {
  if (!fresh.length) return
  heardAt = performance.now()
  const events = fresh.splice(0)
  if (shown === ledger) log.add(events)
  if (events.some((event) => event.kind === 'fault')) document.dispatchEvent(new Event('hurtchange'))
  timeline.draw()
  if (shown === ledger) showMoment()
  else timeline.mark(player.moment)
  player.say()
  orders.show()
  showViolation()
  byId('waiting').hidden = ledger.intervals.length > 0 || ledger.over
  if (ledger.run) charts.request()
  document.body.dataset.lastEvent = String(ledger.last)
}

/** Draws everything that depends on the selected time. */
function showMoment() {
  showHead()
  showFacts()
  showVerdict()
  map.ledger = shown
  map.draw()
}

/** Shows a past time, or the newest for null. */
function travel(moment) {
  shown = moment === null ? ledger : ledger.until(moment)
  const events = shown.logged
  if (moment === null && logged) log.show(ledger.logged)
  else if (moment !== null && events.length !== logged) log.show(events)
  logged = moment === null ? 0 : events.length
  timeline.mark(moment ?? ledger.at)
  charts.mark(moment)
  serviceLogs.until(moment)
  showMoment()
}

function phaseInWords() {
  const hurting = [...shown.faults.values()].filter((fault) => ['injecting', 'active', 'healing'].includes(fault.state))
  if (shown.over) return ['done', 'unknown']
  if (hurting.length) return [`Fault active: ${hurting.map((fault) => fault.line).join(', ')}`, 'hurt']
  if (!shown.phase) return [page.run.state === 'queued' ? 'queued' : 'Starting', 'unknown']
  return [{ recovery: 'Recovering', fault: 'Waiting for next fault', judging: 'Analyzing results' }[shown.phase] ?? shown.phase, 'go']
}

const isReplaced = ({ verdict }) => verdict === 'held' && Boolean(assessed.word)
const verdictPill = (verdict) => (isReplaced(verdict) ? pill(assessed.word, assessed.pill) : pill(verdict.verdict))

function showHead() {
  byId('watching').textContent = socket?.watching > 1 ? ` · ${socket.watching} watching` : ''
  const [text, kind] = phaseInWords()
  byId('phase').replaceChildren(shown.verdict ? verdictPill(shown.verdict) : pill(text, kind))
  byId('wrong').hidden = !shown.violation || byId('violation').hidden
  if (byId('abort')) byId('abort').hidden = ledger.over || ledger.verdict !== null
  const { run } = shown
  if (!run) return
  byId('run-shape').textContent = `${run.kind}, ${run.nodes.length} ${run.nodes.length === 1 ? 'node' : 'nodes'}`
  byId('run-load').textContent = run.workload ? ` · workload: ${run.workload.line || run.workload.name}` : ''
}

function row(name, ...value) {
  return [make('dt', '', name), make('dd', '', ...value)]
}

function effectInWords({ verdict, lost, duplicated, partial }) {
  const wrong = Object.entries({ lost, duplicated, partial }).filter(([, marks]) => marks).map(([kind, marks]) => `${count(marks)} ${kind}`)
  return wrong.join(', ') || (verdict === 'held' ? 'As expected' : 'Not tested')
}

function showFacts() {
  const { totals, leader } = shown
  const { versions, ...facts } = Object.fromEntries(shown.facts)
  const rows = Object.values(facts).map((fact) => row(label(fact.name), make('b', '', fact.text)))
  const main = shown.run?.probes?.[0]?.name
  for (const { label: name, probe, journey } of shown.services.length ? shown.services : [{ label: '', probe: main }]) {
    const share = shown.availability(probe)
    if (share !== null) rows.push(row(name ? `Availability of ${journey ? `journey ${probe}` : name}` : 'Availability', make('b', '', percent(share))))
  }
  for (const effect of shown.effects) rows.push(row(`${effect.journey}: ${effect.name}`, make('b', effect.verdict === 'violated' ? 'bad-text' : '', effectInWords(effect))))
  const attempted = totals.ok + totals.fail + totals.info
  if (attempted) {
    rows.push(row('Operations', make('b', '', count(totals.ok)), make('span', 'muted', ' ok, '), `${count(totals.fail)} failed, ${count(totals.info)} unknown`))
  }
  if (shown.violation) rows.push(row('Consistency', make('b', 'bad-text', 'Violation'), make('span', 'muted', ` at ${moment(shown.violation.at)}`)))
  if (shown.lanes.size) rows.push(row('Leader', make('b', '', leader ?? 'None')))
  for (const [fault, begun, times] of shown.steps) {
    const text = fault.text && ![fault.state, fault.line].includes(fault.text) ? make('small', 'muted block-text', fault.text) : ''
    const which = times > 1 ? make('small', 'muted block-text', `${Math.max(begun, 1)} of ${times}`) : ''
    rows.push(row(fault.line, pill(fault.state), which, text))
  }
  if (versions) rows.push(row('Versions', make('span', 'muted small', versions.text)))
  byId('facts').replaceChildren(...rows.flat())
}

function showVerdict() {
  const { verdict } = shown
  const place = byId('verdict')
  place.hidden = !verdict
  if (!verdict) return
  place.className = `banner ${isReplaced(verdict) ? assessed.pill : { held: 'ok', violated: 'bad' }[verdict.verdict] ?? ''}`
  const link = make('a', 'btn primary', 'Open report')
  link.href = place.dataset.report
  const undecided = isReplaced(verdict) && !assessed.finding && 'The assessment decides whether this run shows a defect'
  const said = isReplaced(verdict) ? [assessed.finding || verdict.headline] : [verdict.headline, assessed.finding]
  const [first, ...rest] = [...said, verdict.details, undecided].filter(Boolean)
  place.replaceChildren(verdictPill(verdict), make('div', 'grow', make('strong', '', first), make('small', 'muted block-text', rest.join(' · '))), link)
}

/** Loads the violation as the report shows it. If that fails, the event log still describes it. */
async function showViolation() {
  if (!ledger.violation || drawn) return
  drawn = true
  const place = byId('violation')
  try {
    const answer = await fetch(place.dataset.from)
    if (!answer.ok) throw new Error(answer.statusText)
    const part = new DOMParser().parseFromString(await answer.text(), 'text/html')
    place.querySelector('div').replaceChildren(...part.body.childNodes)
    place.hidden = false
    showHead()
    place.querySelectorAll('.lanes').forEach((figure) => new Lanes(figure))
  } catch {
    setTimeout(() => { drawn = false; showViolation() }, 2000)
  }
}

function tell(word, text) {
  connected = word === 'live'
  heardAt = performance.now()
  const place = byId('connection')
  place.textContent = text
  place.className = word === 'lost' ? 'warn-text' : 'muted'
  document.body.dataset.connection = word
}

/** Moves the marker by the clock between two messages, but stops soon without a new one. */
function tick() {
  if (!connected || ledger.over || !ledger.at || shown !== ledger) return
  timeline.mark(ledger.at + Math.min((performance.now() - heardAt) / 1000, 1.5))
}

page.events.forEach(take)
show()
showHead()
document.body.dataset.lastEvent = String(ledger.last)
if (ledger.over) tell('over', 'Finished')
else if (page.run.state === 'done') tell('over', page.run.ending ? words(page.run.ending) : 'Finished')
else socket = new EventSocket(page, { last: () => ledger.last, take, received: show, done: () => ledger.over, tell })
setInterval(tick, 100)
