// The service map: a box with the nodes of each service, and arrows to its dependencies.
import cytoscape from '../../vendor/cytoscape/cytoscape.esm.min.mjs'
import { colors } from '../colors.js'
import { arrange } from './graph-layout.js'
import { CLIENTS, edges, label, NAMES, node, percent, state, styles } from './node-map.js'

const PAD = 24 // pixels between a box and its nodes; the name is between them, where no arrow crosses it
const LABEL = 64 // pixels before the tip of an arrow, for its label
const CHOSEN = 'node, edge[url]' // what a click opens
const STRENGTHS = { hard: 'hard', optional: 'optional', 'marked optional': 'optional', 'hard, marked optional': 'hard wrong' }
const root = document.getElementById('world')
const source = document.getElementById('world-told')
const key = (service, name) => `${service.id}\u0000${name}`
const strength = ({ caller, called }) => STRENGTHS[caller.service.strengths[called.id]] ?? ''

/** The layout of a service's nodes in rows of at most `across`, in pixels from the center of its box. */
function box(service, across) {
  const drawn = service.nodes.map((row) => node(key(service, row.name), label(row), `${state(row)}${row.leads ? ' leads' : ''}`))
  const width = Math.max(...drawn.map((item) => item.data.width), 60)
  const height = Math.max(...drawn.map((item) => item.data.height), 40)
  const columns = Math.min(across, drawn.length)
  const step = { x: width + 18, y: height + 18 }
  const rows = Math.ceil(drawn.length / columns)
  drawn.forEach((item, i) => {
    item.data.parent = `service ${service.id}`
    item.data.url = service.nodes[i].url
    item.offset = { x: ((i % columns) - (columns - 1) / 2) * step.x, y: (Math.floor(i / columns) - (rows - 1) / 2) * step.y }
  })
  const named = node('', service.name, '').data.width
  return {
    id: String(service.id), service, drawn, width: Math.max(columns * step.x - 18 + 2 * PAD, named), height: rows * step.y - 18 + 2 * PAD,
  }
}

/** The blocked links and, for services with a leader, all links among the nodes. */
function links({ service }) {
  const cluster = service.nodes.some((row) => row.leads)
  return edges({ nodes: service.nodes, cuts: service.cuts, clients: false })
    .filter((edge) => cluster || edge.classes.startsWith('cut'))
    .map((edge) => ({ ...edge, data: {
      id: `${service.id} ${edge.data.id}`, source: key(service, edge.data.source), target: key(service, edge.data.target),
    } }))
}

/** An arrow to a dependency, which opens a new experiment on these calls. */
function need({ caller, called, points, handle }) {
  const { service } = caller
  const [dx, dy] = [called.x - caller.x, called.y - caller.y]
  const length = Math.hypot(dx, dy)
  // Cytoscape takes each bend as its position along the line between the two centers, and its distance from that line.
  const bends = (points.length > 2 ? points.slice(1, -1) : [handle]).map(({ x, y }) => [x - caller.x, y - caller.y])
  const from = (box, { x, y }) => `${(x - box.x).toFixed(1)}px ${(y - box.y).toFixed(1)}px`
  return {
    group: 'edges',
    classes: `needs ${strength({ caller, called })}`,
    data: {
      id: `needs ${caller.id} ${called.id}`, source: `service ${caller.id}`, target: `service ${called.id}`, url: service.calls[called.id],
      tail: from(caller, points[0]), tip: from(called, points.at(-1)),
      weights: bends.map(([x, y]) => (x * dx + y * dy) / length ** 2), distances: bends.map(([x, y]) => (y * dx - x * dy) / length),
    },
  }
}

/** What a node shows below its name: its share of the answers during a run, and whether clients reach it. */
function note(service, { name }, services) {
  const asking = services.find((other) => other.needs.includes(service.id) && other.answered[name] !== undefined)
  return [asking ? `${percent(asking.answered[name])} of responses` : '', cutOff(service, name) ? '✕ clients' : ''].filter(Boolean).join('\n')
}

/** Whether a link between the clients and a node is blocked. */
function cutOff(service, name) {
  return service.cuts.some(([from, to]) => (from === CLIENTS && to === name) || (to === CLIENTS && from === name))
}

/** Whether a service is down because all its nodes have an active fault. */
const isOurs = ({ state, nodes }) => state === 'bad' && nodes.every(({ hurt }) => hurt)

function more(c) {
  return [
    { selector: 'node.service', style: {
      shape: 'round-rectangle', 'background-color': c.paper, 'background-opacity': 1, 'border-color': c.line, 'border-width': 1,
      padding: PAD, 'text-valign': 'top', 'text-halign': 'center', 'text-margin-y': 19, label: 'data(label)', 'font-size': 13, color: c.ink, 'compound-sizing-wrt-labels': 'exclude',
      'min-width': 'data(width)', 'min-height': 'data(height)',
    } },
    { selector: 'node.service.bad', style: { 'border-color': c.red, 'border-style': 'dashed' } },
    { selector: 'node.service.cutting', style: { 'border-color': c.violet } },
    { selector: 'edge.needs', style: {
      'curve-style': 'round-segments', 'edge-distances': 'node-position', 'segment-weights': 'data(weights)', 'segment-distances': 'data(distances)',
      'source-endpoint': 'data(tail)', 'target-endpoint': 'data(tip)', 'segment-radii': 8, 'line-outline-width': 4, 'line-outline-color': c.panel,
      width: 1.75, 'line-color': c.muted, 'target-arrow-color': c.muted, 'target-arrow-shape': 'triangle', 'arrow-scale': 1.1,
    } },
    { selector: 'edge.needs.hard', style: { width: 3.5, 'line-color': c.ink, 'target-arrow-color': c.ink, 'arrow-scale': 1 } },
    { selector: 'edge.needs.optional', style: { 'line-style': 'dashed', 'line-dash-pattern': [3, 4], 'target-arrow-fill': 'hollow' } },
    { selector: 'edge.needs.wrong', style: {
      'line-color': c.red, 'target-arrow-color': c.red, 'z-index': 1,
      'target-label': 'marked\noptional', 'target-text-offset': LABEL / 2 + 9, 'text-wrap': 'wrap', 'font-size': 12, color: c.ink,
      'text-background-color': c.panel, 'text-background-opacity': 1, 'text-background-padding': 2,
    } },
    { selector: 'edge.over', style: { width: 4, 'line-color': c.ink, 'target-arrow-color': c.ink } },
    { selector: 'edge.faded', style: { opacity: 0.2 } },
    { selector: 'node.over', style: { 'border-width': 3 } },
  ]
}

const cy = cytoscape({
  container: root, autoungrabify: true, autounselectify: true, boxSelectionEnabled: false, userZoomingEnabled: false, userPanningEnabled: false,
})
root.querySelectorAll('canvas').forEach((canvas) => canvas.setAttribute('aria-hidden', 'true'))
const dress = () => { const c = colors(NAMES); cy.style([...styles(c), ...more(c)]) }
let shown = ''

function draw(again = false) {
  const text = source.querySelector('[data-world]')?.dataset.world
  if (!text || (text === shown && !again)) return
  shown = text
  const { services } = JSON.parse(text)
  for (const service of services) for (const row of service.nodes) row.note = note(service, row, services)
  const width = root.clientWidth
  const boxes = services.map((service) => box(service, width < 600 ? 2 : 3))
  const arrows = boxes.flatMap((caller) => boxes.filter(({ service }) => caller.service.needs.includes(service.id))
    .map((called) => ({ caller, called, from: caller.id, to: called.id })))
  const hasLabel = arrows.some((arrow) => strength(arrow).includes('wrong'))
  const size = arrange(boxes, arrows, width, hasLabel ? LABEL : undefined)
  const zoom = Math.min(1, width / size.width)
  root.style.height = `${size.height * zoom}px`
  cy.batch(() => {
    cy.elements().remove()
    cy.add(boxes.map(({ service, width, height }) => ({ group: 'nodes', data: { id: `service ${service.id}`, label: service.name, url: service.url, width: width - 2 * PAD, height: height - 2 * PAD }, classes: `service ${isOurs(service) ? 'cutting' : service.state}${service.cuts.length ? ' cutting' : ''}` })))
    for (const box of boxes) cy.add(box.drawn.map(({ offset, ...drawn }) => ({ ...drawn, position: { x: box.x + offset.x, y: box.y + offset.y } })))
    cy.add(boxes.flatMap(links))
    cy.add(arrows.map(need))
  })
  cy.resize()
  cy.viewport({ zoom, pan: { x: (width - size.width * zoom) / 2, y: 0 } })
  root.dataset.drawn = String(services.length)
}

cy.on('tap', CHOSEN, ({ target }) => { if (target.data('url')) location.assign(target.data('url')) })
cy.on('mouseover', CHOSEN, ({ target }) => { target.addClass('over'); root.style.cursor = 'pointer' })
cy.on('mouseout', CHOSEN, ({ target }) => { target.removeClass('over'); root.style.cursor = '' })
cy.on('mouseover', 'node', ({ target }) => cy.edges('.needs').not(target.union(target.parent()).connectedEdges()).addClass('faded'))
cy.on('mouseout', 'node', () => cy.edges().removeClass('faded'))
document.addEventListener('themechange', dress)
new MutationObserver(() => draw()).observe(source, { childList: true, subtree: true })
let across = 0
new ResizeObserver(() => {
  if (root.clientWidth === across) return
  across = root.clientWidth
  draw(true)
}).observe(root)
dress()
draw()
