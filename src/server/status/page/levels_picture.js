// SPDX-License-Identifier: Apache-2.0
//
// Draws the tables of an LSM tree. A table is as wide as its key range, and as tall as it is large.
//
// A level has `level`, `tables`, `total_bytes`, `spans` and optionally `max_bytes`. A span is one
// table or several neighbors. It has `left` and `right` from 0 to 1, `tables`, `bytes`, `entries`,
// `name`, and the keys `first` and `last`, which are null if hidden. `age` and `details` are optional.
import { element, gauge, get, set, span } from './dom.js'
import { peak, percent, plural, shorten, size, sum } from './format.js'

// In pixels.
const TALLEST = 44
const FLATTEST = 2
const NARROWEST = 4
const NARROW = 10 // Narrower neighbors are drawn as a group,
const GROUP_WIDTH = 110 // up to this width.
const CHARACTER_WIDTH = 6.7
const AXIS_LABEL_WIDTH = 190

const ROWS_MAX = 6

function combine (spans) {
  if (spans.length === 1) return spans[0]
  const end = spans.reduce((a, b) => b.right >= a.right ? b : a)
  const total = field => sum(spans.map(each => each[field]))
  return {
    ...spans[0],
    right: end.right,
    last: end.last,
    tables: total('tables'),
    bytes: total('bytes'),
    entries: total('entries'),
    age: total('age') / spans.length,
    details: ''
  }
}

// Overlapping tables get separate rows. The last row combines those that fit in no other.
function rowsOf (spans) {
  const rows = []
  const rest = []
  for (const each of [...spans].sort((a, b) => a.left - b.left || a.right - b.right)) {
    const free = rows.find(row => row.at(-1).right <= each.left)
    if (free) free.push(each)
    else if (rows.length < ROWS_MAX - 1) rows.push([each])
    else rest.push(each)
  }
  return rest.length ? [...rows, [combine(rest)]] : rows
}

function groupNarrow (row, x) {
  const isNarrow = each => x(each.right) - x(each.left) < NARROW
  const groups = []
  for (const each of row) {
    const group = groups.at(-1)
    const joins = group && isNarrow(group[0]) && isNarrow(each) && x(each.right) - x(group[0].left) <= GROUP_WIDTH &&
      x(each.left) - x(group.at(-1).right) < NARROW
    if (joins) group.push(each)
    else groups.push([each])
  }
  return groups.map(combine)
}

const tableSize = block => block.bytes / block.tables
const sizeLabel = block => (block.tables > 1 ? `${block.tables} × ` : '') + size(tableSize(block))
const hasKeys = block => block.first !== null || block.last !== null
const keyLabel = (key, length) => key === null ? span('hidden-key', 'hidden') : span('key', shorten(key, length))

function describe (block, level) {
  const what = block.tables > 1 ? `${plural(block.tables, 'table')} from ${block.name}` : block.name
  const [first, last] = [block.first, block.last].map(key => shorten(key ?? '(hidden)', 200))
  return `${what}, level ${level}: ${size(block.bytes)}, ${plural(block.entries, 'entry', 'entries')}` +
    (block.details ? `, ${block.details}` : '') + (hasKeys(block) ? `, keys ${first} to ${last}` : '')
}

// Writes as much as fits between `from` and `to`: the size, then the keys.
function blockLabel (block, from, to, side) {
  const text = sizeLabel(block)
  const spare = Math.floor((to - from - 4) / CHARACTER_WIDTH) - text.length
  if (spare < 0) return []
  const length = Math.min(48, Math.floor((spare - 6) / 2))
  const keys = hasKeys(block) && length >= 9 ? [keyLabel(block.first, length), 'to', keyLabel(block.last, length)] : []
  return [element('div', { class: `label ${side}`, style: { left: `${from}px`, width: `${to - from}px` } },
    element('b', {}, text), ...keys)]
}

function drawRow (blocks, level, { x, width, largest }) {
  const leftOf = block => Math.min(x(block.left), width - NARROWEST)
  const heightOf = block => Math.max(FLATTEST, TALLEST * tableSize(block) / largest)
  const labels = blocks.flatMap((block, i) => blocks.length === 1 && leftOf(block) > width / 2
    ? blockLabel(block, 0, x(block.right), 'end')
    : blockLabel(block, leftOf(block), blocks[i + 1] ? leftOf(blocks[i + 1]) : width, 'start'))
  const buttons = blocks.map(block => {
    const length = x(block.right) - x(block.left)
    return element('button', {
      class: `table${block.tables > 1 ? ' group' : ''}${length < NARROW ? ' narrow' : ''}`,
      'aria-label': describe(block, level),
      'data-left': block.left,
      'data-right': block.right,
      style: {
        left: `${leftOf(block)}px`,
        width: `${Math.max(NARROWEST, length)}px`,
        height: `${heightOf(block)}px`,
        color: block.age >= 0 ? `color-mix(in oklab, var(--blue) ${100 * block.age}%, var(--orange))` : ''
      }
    })
  })
  return [element('div', { class: 'tables', style: { height: `${peak(blocks.map(heightOf))}px` } }, ...buttons),
    element('div', { class: labels.length ? 'labels' : '' }, ...labels)]
}

function drawHeading (level, totalBytes) {
  const share = level.total_bytes / (totalBytes || 1)
  const fullness = level.total_bytes / level.max_bytes
  return element('div', { class: 'lane' }, element('b', {}, `Level ${level.level}`),
    span('', level.tables ? `${plural(level.tables, 'table')}, ${size(level.total_bytes)}` : 'empty'),
    span(fullness > 1 ? 'warn' : 'note', fullness > 0 && level.max_bytes ? `${percent(fullness)} of its limit` : ''),
    ...level.tables ? [span('share note', `${percent(share)} of all bytes`, gauge(percent(share), share))] : [])
}

// Labels the boundaries that the reader may see, as many as fit, and otherwise shares of the entries.
function drawAxis (spans, view, { x, width }) {
  const bounds = spans.flatMap(each => [[each.left, each.first], [each.right, each.last]])
    .filter(([at, key]) => key !== null && at >= view.left && at <= view.right).sort((a, b) => a[0] - b[0])
  const room = Math.min(AXIS_LABEL_WIDTH, width / 2)
  const length = Math.floor((room - 16) / CHARACTER_WIDTH)
  const tick = (at, side, label) => element('div',
    { class: `tick ${side}`, style: { left: `${side === 'end' ? x(at) - room : x(at)}px`, width: `${room}px` } }, label)
  if (!bounds.length) {
    return [tick(view.left, 'start', percent(view.left)), tick(view.right, 'end', `${percent(view.right)} of all entries`)]
  }
  const [end, lastKey] = bounds.at(-1)
  const ticks = []
  let free = 0
  for (const [at, key] of bounds) {
    if (x(at) < free || x(at) + 2 * room > x(end)) continue
    ticks.push(tick(at, 'start', keyLabel(key, length)))
    free = x(at) + room
  }
  return [...ticks, tick(end, x(end) < room ? 'start' : 'end', keyLabel(lastKey, length))]
}

// Draws the keys between `view.left` and `view.right` into the element `levels`.
export function drawLevels (levels, view = { left: 0, right: 1 }) {
  const width = get('levels').clientWidth
  const x = at => width * Math.min(1, Math.max(0, (at - view.left) / (view.right - view.left)))
  const isInView = each => each.left === each.right
    ? each.left >= view.left && each.left <= view.right
    : each.right > view.left && each.left < view.right
  const shown = levels.slice(0, levels.findLastIndex(level => level.spans.length) + 1)
  const rows = shown.map(level => rowsOf(level.spans.filter(isInView)).map(row => groupNarrow(row, x)))
  const largest = peak(rows.flat(2).map(tableSize))
  const frame = { x, width, largest }
  const totalBytes = sum(shown.map(level => level.total_bytes))
  get('about').hidden = !shown.length
  if (!shown.length) return set('levels', span('note', 'No table holds keys yet: any data is still in the memtable and its log.'))
  set('levels',
    ...shown.map((level, i) => element('div', { class: 'level' }, drawHeading(level, totalBytes),
      ...rows[i].flatMap(row => drawRow(row, level.level, frame)))),
    element('div', { class: 'axis' }, ...drawAxis(shown.flatMap(level => level.spans), view, frame)))
}

export const forgetTable = () => set('about', 'Point at a table, or tab to it, for its name and keys.')

for (const type of ['mouseover', 'focusin']) {
  get('levels').addEventListener(type, ({ target }) => target.matches('.table') && set('about', target.getAttribute('aria-label')))
}
forgetTable()
