// Draws the radio buttons for services and calls as a map, or lists them where the map would not fit.
import { arrange } from './graph-layout.js'

const HEAD = 6 // pixels, of an arrow

function shape(name, attributes) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', name)
  for (const pair of Object.entries(attributes)) element.setAttribute(...pair)
  return element
}

function curve({ points, axis }) {
  const at = ({ x, y }) => `${x} ${y}`
  const pieces = points.slice(1).map((to, i) => {
    const half = { [axis]: (points[i][axis] + to[axis]) / 2 }
    return `C${at({ ...points[i], ...half })} ${at({ ...to, ...half })} ${at(to)}`
  })
  const [before, tip] = points.slice(-2)
  const back = { [axis]: tip[axis] - HEAD * Math.sign(tip[axis] - before[axis]) }
  const barb = (by) => at({ x: tip.x + by, y: tip.y + by, ...back })
  return `M${at(points[0])}${pieces.join('')}M${barb(-HEAD * 0.7)}L${at(tip)}L${barb(HEAD * 0.7)}`
}

export function drawPicker(picker) {
  picker.classList.remove('listed')
  const boxes = [...picker.querySelectorAll('.service')].map((label) => (
    { label, id: label.dataset.key, width: label.offsetWidth, height: label.offsetHeight }))
  const arrows = [...picker.querySelectorAll('.call')].map((label) => {
    const [from, to] = label.dataset.key.split('-')
    return { label, from, to }
  })
  const { width, height } = arrange(boxes, arrows, picker.parentElement.clientWidth)
  if (picker.classList.toggle('listed', width > picker.parentElement.clientWidth)) {
    Object.assign(picker.style, { width: '100%', height: 'auto' })
    return
  }
  Object.assign(picker.style, { width: `${width}px`, height: `${height}px` })
  const place = (label, { x, y }) => Object.assign(label.style, { left: `${x}px`, top: `${y}px` })
  for (const box of boxes) place(box.label, box)
  const selected = picker.querySelector(':checked')?.value
  picker.querySelector('svg').replaceChildren(...arrows.map((arrow) => {
    const { control } = arrow.label
    const line = shape('g', {})
    line.append(shape('path', { d: curve(arrow) }), shape('path', { d: curve(arrow), class: 'hit' }))
    line.classList.toggle('enabled', !control.disabled)
    line.classList.toggle('faulty', !control.disabled && [control.value, arrow.to].includes(selected))
    line.addEventListener('click', () => control.click())
    place(arrow.label, arrow.middle)
    return line
  }))
}
