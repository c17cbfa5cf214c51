// Places the boxes of a service map in ranks, and routes each arrow around the boxes that it passes.
import { Graph, graphlib, layout } from '../vendor/dagre/dagre.esm.js'

const MARGIN = 8 // pixels around each group of connected boxes
const STUB = 14 // pixels that an arrow runs straight before and after a rank
const MAX_ALIGNED = 3 // arrows into one box
const GAP = { box: 28, arrow: 28, tightestRank: 56, rank: 76, widestRank: 130 }

/**
 * `boxes` have id, width and height, and `arrows` have from and to. Gives each box its center as x and y, and each arrow
 * its `points` from edge to edge and its `middle`. Returns the size of the whole, which fits `width` if it can.
 */
export function arrange(boxes, arrows, width) {
  const size = { width: 0, height: 0 }
  const corner = { x: 0, y: 0 }
  for (const ids of graphlib.alg.components(graphOf(boxes, arrows)).sort((a, b) => b.length - a.length)) {
    const group = { boxes: boxes.filter(({ id }) => ids.includes(id)), arrows: arrows.filter(({ from }) => ids.includes(from)) }
    let extent
    for (const [direction, gap] of [['LR', GAP.widestRank], ['LR', GAP.rank], ['LR', GAP.tightestRank], ['TB', GAP.rank]]) {
      extent = rank(group, direction, gap)
      if (extent.width <= width) break
    }
    if (corner.x && corner.x + extent.width > width) Object.assign(corner, { x: 0, y: size.height + MARGIN })
    for (const point of [...group.boxes, ...group.arrows.flatMap(({ points }) => points)]) {
      point.x += corner.x
      point.y += corner.y
    }
    size.width = Math.max(size.width, corner.x + extent.width)
    size.height = Math.max(size.height, corner.y + extent.height)
    corner.x += extent.width + MARGIN
  }
  return size
}

function graphOf(boxes, arrows, common = {}) {
  const graph = new Graph()
  for (const { id, width, height } of boxes) graph.setNode(id, { width, height, ...common })
  for (const { from, to } of arrows) graph.setEdge(from, to, {})
  return graph
}

/** dagre leaves a lane for each arrow in each rank. An arrow runs straight through it, and bends only between ranks. */
function rank({ boxes, arrows }, rankdir, ranksep) {
  const [axis, side] = rankdir === 'LR' ? ['x', 'width'] : ['y', 'height']
  const depth = Math.max(...boxes.map((box) => box[side]))
  const graph = graphOf(boxes, arrows, { [side]: depth })
  layout(graph.setGraph({ rankdir, ranksep, nodesep: GAP.box, edgesep: GAP.arrow, marginx: MARGIN, marginy: MARGIN }))
  for (const box of boxes) Object.assign(box, { x: graph.node(box.id).x, y: graph.node(box.id).y })
  const extent = graph.graph()
  for (const arrow of arrows) {
    const [from, to] = [arrow.from, arrow.to].map((id) => boxes.find((box) => box.id === id))
    const forward = Math.sign(to[axis] - from[axis])
    const moved = (point, by) => ({ x: point.x, y: point.y, [axis]: point[axis] + forward * by })
    const reach = depth / 2 + STUB
    const lanes = graph.edge(arrow.from, arrow.to).points.slice(1, -1)
    const bends = lanes.flatMap((point, i) => (i % 2 ? [moved(point, -reach), moved(point, reach)] : [moved(point, 0)]))
    arrow.points = [moved(from, from[side] / 2), moved(from, reach), ...bends, moved(to, -reach), moved(to, -to[side] / 2)]
    Object.assign(arrow, { axis, forward, middle: bends[0] })
    // dagre's own size leaves out the lanes beside the outermost boxes
    extent.width = Math.max(extent.width, ...bends.map(({ x }) => x + 2 * MARGIN))
    extent.height = Math.max(extent.height, ...bends.map(({ y }) => y + 2 * MARGIN))
  }
  alignWithTargets(boxes, arrows, axis === 'x' ? 'y' : 'x')
  const points = arrows.flatMap((arrow) => arrow.points)
  for (const [across, length] of [['x', 'width'], ['y', 'height']]) {
    const overhang = Math.max(0, ...points.map((point) => 2 * MARGIN - point[across]))
    for (const point of [...boxes, ...points]) point[across] += overhang
    extent[length] += overhang
  }
  return extent
}

/** Moves the `middle` of each arrow in front of the box that it points to, if all have room there. */
function alignWithTargets(boxes, arrows, across) {
  const into = (box) => arrows.filter(({ to }) => to === box.id)
  if (arrows.some(({ forward }) => forward < 0) || boxes.some((box) => into(box).length > MAX_ALIGNED)) return
  for (const box of boxes) {
    into(box).sort((a, b) => a.points.at(-4)[across] - b.points.at(-4)[across]).forEach((arrow, i, { length }) => {
      arrow.middle = arrow.points.at(-3)
      arrow.middle[across] = box[across] + (i - (length - 1) / 2) * GAP.arrow
    })
  }
}
