// Draws the radio buttons for services and calls as a map, or lists them where the map would not fit.
import { arrange } from './graph-layout.js'

const HEAD = 6 // pixels, of an arrow
const RADIUS = 8 // pixels, of its corners
const BUTTON = 26 // pixels that the radio button on an arrow needs

function shape(name, attributes) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', name)
  for (const pair of Object.entries(attributes)) element.setAttribute(...pair)
  return element
}

const at = ({ x, y }) => `${x} ${y}`
const distance = (from, to) => Math.hypot(to.x - from.x, to.y - from.y)

/** The point at most `length` pixels along the line, and never past its middle. */
function along(from, to, length) {
  const share = Math.min(length / distance(from, to), 0.5)
  return { x: from.x + (to.x - from.x) * share, y: from.y + (to.y - from.y) * share }
}

function curve({ points }) {
  const corners = points.slice(1, -1).map((corner, i) => (
    `L${at(along(corner, points[i], RADIUS))}Q${at(corner)} ${at(along(corner, points[i + 2], RADIUS))}`))
  const [before, tip] = points.slice(-2)
  const back = along(tip, before, HEAD)
  const barb = (by) => at({ x: back.x + by * (back.y - tip.y), y: back.y + by * (back.x - tip.x) })
  return `M${at(points[0])}${corners.join('')}L${at(tip)}M${barb(-0.7)}L${at(tip)}L${barb(0.7)}`
}

export function drawPicker(picker) {
  picker.classList.remove('listed')
  for (const label of picker.querySelectorAll('.service')) label.removeAttribute('style')
  const boxes = [...picker.querySelectorAll('.service')].map((label) => (
    { label, id: label.dataset.key, width: label.offsetWidth, height: label.offsetHeight }))
  const arrows = [...picker.querySelectorAll('.call')].map((label) => {
    const [from, to] = label.dataset.key.split('-')
    return { label, from, to }
  })
  const { width, height } = arrange(boxes, arrows, picker.parentElement.clientWidth, BUTTON)
  if (picker.classList.toggle('listed', width > picker.parentElement.clientWidth)) {
    Object.assign(picker.style, { width: '100%', height: 'auto' })
    return
  }
  Object.assign(picker.style, { width: `${width}px`, height: `${height}px` })
  const place = (label, { x, y }) => Object.assign(label.style, { left: `${x}px`, top: `${y}px` })
  for (const box of boxes) {
    place(box.label, box)
    Object.assign(box.label.style, { minWidth: `${box.width}px`, minHeight: `${box.height}px` })
  }
  const selected = picker.querySelector(':checked')?.value
  picker.querySelector('svg').replaceChildren(...arrows.map((arrow) => {
    const { control } = arrow.label
    const line = shape('g', {})
    line.append(...['casing', 'line', 'hit'].map((name) => shape('path', { d: curve(arrow), class: name })))
    line.classList.toggle('enabled', !control.disabled)
    line.classList.toggle('faulty', !control.disabled && [control.value, arrow.to].includes(selected))
    line.addEventListener('click', () => control.click())
    arrow.label.onpointerenter = arrow.label.onpointerleave = ({ type }) => line.classList.toggle('over', type === 'pointerenter')
    place(arrow.label, arrow.handle)
    return line
  }))
}
