// SPDX-License-Identifier: Apache-2.0
//
// This node's load: the charts, its requests, the stages of a write, and transactions.
import { UNITS, chart } from './chart.js'
import { gauge, get, row, set, span } from './dom.js'
import { NONE, duration, latency, number, peak, percent, size, sum } from './format.js'

const STALLS = { memtables: 'memtable flushes', level0: 'level 0 compaction', debt: 'deeper compactions' }
const READS = ['get', 'scan', 'etcd range']
const WRITES = ['write', 'etcd put', 'etcd delete', 'etcd txn']

const perSecond = (step, amount = 0) => amount / (step.seconds || 1)
const rateOf = (step, includes) =>
  perSecond(step, sum(Object.entries(step.requests).map(([kind, { count }]) => includes(kind) ? count : 0)))
const slowest = (step, kinds) => kinds.filter(kind => step.requests[kind]?.p99_us !== undefined)
  .sort((a, b) => step.requests[b].p99_us - step.requests[a].p99_us)[0]

// Each of `lines` has a `name`, a `color`, and a function `of` a step.
function showChart (id, history, { figure, note = '', lines, ...axis }) {
  set(id, figure)
  set(`${id}-note`, note, ...lines.length > 1 ? lines.map(line => span(`legend ${line.color}`, line.name)) : [])
  set(`${id}-chart`, chart({
    ...axis,
    width: get(`${id}-chart`).clientWidth,
    times: history.map(step => step.end_unix_ms),
    series: lines.map(line => ({ ...line, values: history.map(line.of) }))
  }))
}

function showCharts ({ recent, history }) {
  const single = (id, { name, of, note, ...axis }) =>
    showChart(id, history, { ...axis, figure: axis.format(of(recent)), note, lines: [{ name, of, color: 'blue' }] })
  const requests = n => `${number(n)} req/s`
  showChart('rate', history, {
    figure: requests(rateOf(recent, () => true)),
    unit: UNITS.requests,
    format: requests,
    lines: [
      { name: 'other', color: 'gray', of: step => rateOf(step, kind => ![...READS, ...WRITES].includes(kind)) },
      { name: 'reads', color: 'blue', of: step => rateOf(step, kind => READS.includes(kind)) },
      { name: 'writes', color: 'orange', of: step => rateOf(step, kind => WRITES.includes(kind)) }]
  })
  const kind = [recent, ...[...history].reverse()].map(step => slowest(step, Object.keys(step.requests))).find(Boolean)
  showChart('latency', history, {
    figure: recent.requests[kind] ? latency(recent.requests[kind].p99_us) : 'Idle',
    note: kind ?? '',
    unit: UNITS.microseconds,
    format: latency,
    empty: 'No reads or writes',
    lines: [
      { name: 'p50', color: 'blue', of: step => step.requests[kind]?.p50_us },
      { name: 'p99', color: 'violet', of: step => step.requests[kind]?.p99_us }]
  })
  single('written', { name: 'written', of: step => perSecond(step, step.written_bytes), note: 'keys and values', unit: UNITS.bytesPerSecond, format: n => `${size(n)}/s` })
  single('cpu', { name: 'CPU', of: step => perSecond(step, step.cpu_seconds), note: 'of one core', unit: UNITS.cores, format: percent })
  single('memory', { name: 'resident', of: step => step.resident_bytes, note: 'resident', unit: UNITS.bytes, format: size })
}

function showStorage ({ disk, memtable_bytes: memtables, write_amplification: amplification }) {
  set('memtable-bytes', size(memtables))
  set('amplification', amplification ? `${number(amplification)}×` : NONE)
  if (!disk) return set('disk', 'unknown')
  const total = disk.used_bytes + disk.free_bytes
  const used = disk.used_bytes / total
  set('disk', span(used > 0.95 ? 'bad' : '', `${percent(used)} full, ${size(disk.free_bytes)} free`))
  set('disk-chart', gauge(`${percent(used)} of ${size(total)}`, used))
}

function showRequests ({ recent, history }) {
  const kinds = [...new Set([recent, ...history].flatMap(step => Object.keys(step.requests)))]
    .sort((a, b) => (a === 'other') - (b === 'other') || a.localeCompare(b))
  get('idle').hidden = kinds.length > 0
  get('requests').parentNode.hidden = !kinds.length
  set('requests', ...kinds.map(kind => {
    const now = recent.requests[kind] ?? {}
    const worst = peak([recent, ...history].map(step => step.requests[kind]?.p99_us))
    return row([kind, number(perSecond(recent, now.count)), span(now.errors ? 'bad' : '', number(now.errors ?? 0)),
      latency(now.p50_us), latency(now.p99_us), worst ? latency(worst) : NONE])
  }))
}

function showWriters ({ recent, history, waiting_bytes: waiting }) {
  const kind = slowest(recent, WRITES)
  const stage = (name, of) => {
    const worst = peak([recent, ...history].map(step => of(step)?.p99_us))
    return row([name, latency(of(recent)?.p50_us), latency(of(recent)?.p99_us), worst ? latency(worst) : NONE])
  }
  set('stages', stage('Raft log write and sync', step => step.stages['log write']),
    stage('Apply to the store', step => step.stages.apply), stage('End to end', step => step.requests[kind]))
  set('queue', `${size(waiting)} queued`)
  const stalls = Object.entries(recent.stall_seconds).filter(([, seconds]) => seconds > 0)
    .map(([cause, seconds]) => `${STALLS[cause]} (${percent(perSecond(recent, seconds))} of the time)`)
  set('stalls', stalls.length ? `Writes are stalled on ${stalls.join(' and ')}.` : 'No write stalls.')
  get('stalls').className = stalls.length ? 'warn' : 'note'
}

function showTransactions ({ recent, history, database, role }) {
  const attempts = step => step.commits + step.conflicts
  const onLeader = text => role === 'leader' ? text : 'see the leader'
  get('transactions').hidden = ![recent, ...history].some(attempts) && !Object.values(database).some(Boolean)
  set('commits', `${number(perSecond(recent, recent.commits))}/s`)
  set('conflicts', attempts(recent) ? `${percent(recent.conflicts / attempts(recent))} of attempts` : NONE)
  set('holds', onLeader(`${number(database.granted_holds)} granted, ${number(database.waiting_holds)} waiting`))
  set('held-writes', onLeader(number(database.held_writes)))
  set('snapshots', number(database.open_snapshots))
  set('polls', number(database.change_polls))
  set('keyspaces', number(database.keyspaces))
}

export function showNode (status) {
  set('window', `figures cover the last ${duration(Math.min(30, status.recent.seconds))}`)
  for (const panel of [showCharts, showStorage, showRequests, showWriters, showTransactions]) panel(status)
}
