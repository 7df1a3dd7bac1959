// SPDX-License-Identifier: Apache-2.0
//
// The page of `firn levels`: replays the edits of a manifest, which the program puts into `steps`.
/* global steps */
import { get, set } from './dom.js'
import { peak, plural, sum } from './format.js'
import { drawLevels } from './levels_picture.js'

const STEP_MS = 900
const newest = peak(steps.flatMap(step => step.added).map(table => table.newest)) || 1
const slider = get('step')
let timer = null
let zoom

function levelsAt (count) {
  const live = new Map()
  for (const { removed, added } of steps.slice(0, count)) {
    for (const name of removed) live.delete(name)
    for (const table of added) live.set(table.name, table)
  }
  const spans = [...live.values()].map(table => ({
    ...table,
    tables: 1,
    first: table.from,
    last: table.to,
    age: 1 - table.newest / newest,
    details: `${plural(table.deletes, 'tombstone')}, sequences ${table.oldest} to ${table.newest}`
  }))
  return Array.from({ length: peak(spans.map(table => table.level)) + 1 }, (_, level) => {
    const here = spans.filter(table => table.level === level)
    return { level, tables: here.length, total_bytes: sum(here.map(table => table.bytes)), spans: here }
  })
}

function draw () {
  const step = steps[slider.value - 1]
  set('count', step
    ? `Step ${slider.value} of ${steps.length}: ${plural(step.added.length, 'table')} added, ${step.removed.length} removed`
    : '')
  get('all').hidden = !zoom
  drawLevels(levelsAt(Number(slider.value)), zoom)
}

function stop () {
  clearInterval(timer)
  timer = null
  set('play', 'Play')
}

get('play').onclick = () => {
  if (timer) return stop()
  if (slider.value === slider.max) slider.value = 1
  set('play', 'Pause')
  draw()
  timer = setInterval(() => {
    slider.value++
    draw()
    if (slider.value === slider.max) stop()
  }, STEP_MS)
}
slider.oninput = () => {
  stop()
  draw()
}
get('levels').onclick = ({ target }) => {
  const [left, right] = [Number(target.dataset.left), Number(target.dataset.right)]
  if (left < right) zoom = { left, right }
  draw()
}
get('all').onclick = () => {
  zoom = undefined
  draw()
}
window.onresize = draw
slider.max = steps.length
slider.value = steps.length
get('play').disabled = slider.disabled = steps.length < 2
draw()
