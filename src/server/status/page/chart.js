// SPDX-License-Identifier: Apache-2.0
//
// A line chart over time, with an axis of values that starts at zero.
import { shape } from './dom.js'
import { BYTE_UNITS, byteUnitOf, peak, timeOfDay } from './format.js'

const HEIGHT = 112
const MARGIN = { top: 8, right: 4, bottom: 20, left: 66 }
const SPAN_MS_MIN = 60000
const TIME_LABEL_WIDTH = 60

// `scale` returns the divisor and the name of the unit for values up to `top`. An idle chart
// reaches up to `least`.
export const UNITS = {
  requests: { least: 2, scale: top => top >= 1e4 ? [1e3, 'k/s'] : [1, '/s'] },
  microseconds: { least: 1000, scale: top => top >= 1e6 ? [1e6, ' s'] : [1e3, ' ms'] },
  bytes: { least: 2048, scale: top => [1024 ** byteUnitOf(top), ' ' + BYTE_UNITS[byteUnitOf(top)]] },
  bytesPerSecond: { least: 2048, scale: top => [1024 ** byteUnitOf(top), ` ${BYTE_UNITS[byteUnitOf(top)]}/s`] },
  cores: { least: 0.1, scale: () => [0.01, '%'] }
}

// Returns at most three round steps above zero, the last of which is at least `top`.
function valueTicks (top, unit) {
  const [divisor, name] = unit.scale(top)
  const least = top / divisor / 3
  const step = [1, 2, 5, 10].map(n => n * 10 ** Math.floor(Math.log10(least))).find(n => n >= least)
  return Array.from({ length: Math.ceil(top / divisor / step) + 1 }, (_, i) =>
    ({ value: i * step * divisor, label: i ? (i * step).toLocaleString('en') + name : '0' }))
}

function timeTicks (from, to, width) {
  const step = [15e3, 30e3, 60e3, 120e3].find(ms => ms / (to - from) * width >= TIME_LABEL_WIDTH) ?? to - from
  const ticks = []
  for (let time = Math.ceil(from / step) * step; time <= to; time += step) {
    ticks.push({ time, label: timeOfDay(time).slice(0, step < 60e3 ? 8 : 5) })
  }
  return ticks
}

// `series` has a `name`, a `color` and one of `values` for each of `times`. Undefined ones leave
// gaps. `format` writes a value for the tooltips, and `empty` explains a chart without any.
export function chart ({ width, times, series, unit, format, empty }) {
  const values = series.flatMap(line => line.values).filter(Number.isFinite)
  const ticks = valueTicks(Math.max(unit.least, peak(values)), unit)
  const right = width - MARGIN.right
  const bottom = HEIGHT - MARGIN.bottom
  const to = times.at(-1) ?? Date.now()
  const from = Math.min(times[0] ?? to, to - SPAN_MS_MIN)
  const x = time => MARGIN.left + (right - MARGIN.left) * (time - from) / (to - from)
  const y = value => bottom - (bottom - MARGIN.top) * value / ticks.at(-1).value

  const valueAxis = ticks.flatMap(({ value, label }) => [
    shape('line', { x1: MARGIN.left, x2: right, y1: y(value), y2: y(value) }),
    shape('text', { class: 'value', x: MARGIN.left - 6, y: y(value) + 4 }, label)])
  const timeAxis = timeTicks(from, to, right - MARGIN.left).filter(({ time }) => x(time) < width - 26)
    .flatMap(({ time, label }) => [
      shape('line', { x1: x(time), x2: x(time), y1: bottom, y2: bottom + 4 }),
      shape('text', { class: 'time', x: x(time), y: HEIGHT - 3 }, label)])
  const lines = series.map(line => shape('path', {
    class: line.color,
    d: line.values.map((value, i) => value === undefined
      ? ''
      : `${line.values[i - 1] === undefined ? 'M' : 'L'}${x(times[i])} ${y(value)}h0`).join('')
  }))
  const column = (right - MARGIN.left) * 5000 / (to - from)
  const tooltips = times.map((time, i) =>
    shape('rect', { x: x(time) - column / 2, y: MARGIN.top, width: column, height: bottom - MARGIN.top },
      shape('title', {}, [timeOfDay(time), ...series.map(line => `${line.name} ${format(line.values[i])}`)].join(' · '))))
  const note = shape('text', { class: 'empty', x: (MARGIN.left + right) / 2, y: bottom - 16 },
    times.length ? empty : 'The first sample takes 5 s')
  return shape('svg', { class: 'chart', width, height: HEIGHT, role: 'img', 'aria-label': `Peak ${format(peak(values))}` },
    shape('g', {}, ...valueAxis), shape('g', {}, ...timeAxis), shape('g', {}, ...values.length ? lines : [note]),
    shape('g', {}, ...tooltips))
}
