// SPDX-License-Identifier: Apache-2.0
//
// The verdict, the members, their archives and the events. IDs are strings throughout.
import { element, get, row, set, span, withCode } from './dom.js'
import { NONE, capitalize, duration, number, percent, size, sum, timeOfDay } from './format.js'

const STATES = {
  healthy: ['Healthy', 'good'],
  degraded: ['Degraded', 'warn'],
  starting: ['Starting', 'warn'],
  draining: ['Draining', 'warn'],
  no_quorum: ['No quorum', 'bad'],
  failed: ['Failed', 'bad'],
  unavailable: ['Unavailable', 'bad'],
  unreachable: ['Unreachable', 'bad'],
  stale: ['Stale', 'warn'],
  paused: ['Paused', '']
}
const MEMBER_STATES = {
  ...STATES,
  connected: ['Connected', 'note'],
  lagging: ['Lagging', 'warn'],
  snapshot: ['Receiving snapshot', 'warn'],
  unreachable: ['Not responding', 'bad']
}
const ARCHIVE_STATES = {
  ...MEMBER_STATES,
  current: ['Archiving', 'good'],
  unproved: ['Not proved yet', 'warn'],
  failing: ['Failing', 'bad'],
  stopped: ['Stopped', 'bad']
}
const known = (value, format) => Number.isFinite(value) ? format(value) : NONE
const lookUp = (states, state) => Object.hasOwn(states, state) ? states[state] : [state, 'warn']

export function showVerdict (state, problems) {
  const [name, tone] = lookUp(STATES, state)
  get('health').className = tone
  get('panels').classList.toggle('stale', state === 'stale' || state === 'unreachable')
  document.title = `${name} · ${get('title').textContent}`
  set('state', name)
  set('problems', ...problems.map(problem => element('p', {},
    element('b', {}, `${capitalize(problem.reason)}.`), ' ', ...withCode(`${capitalize(problem.next_step)}.`))))
}

function allIsWell ({ leader, members }) {
  const state = members.every(member => member.state === 'healthy') ? 'healthy' : 'connected'
  return {
    reason: members.length > 1
      ? `all ${members.length} members are ${state}, and node ${leader} leads`
      : 'this node is ready, and is the only member of its cluster',
    next_step: 'no action needed'
  }
}

function memberName (member, node) {
  const label = `Node ${member.id}`
  const isLink = member.id !== node && /^https?:\/\//.test(member.url)
  return span('member', isLink ? element('a', { href: member.url }, label) : element('b', {}, label),
    ...member.name ? [' ', element('bdi', { title: member.name }, member.name)] : [],
    ...member.id === node ? [' ', span('note', '(this page)')] : [],
    ...member.state === 'unreachable' ? [' ', span('address', member.client_address)] : [])
}

function showMembers ({ node, members }, { term, commit }) {
  const voters = members.filter(member => member.role !== 'learner')
  const up = voters.filter(member => member.state !== 'unreachable')
  const quorum = `${up.length} of ${voters.length} voters respond, a quorum is ${Math.floor(voters.length / 2) + 1} · `
  set('raft', `${voters.length > 1 ? quorum : ''}term ${term} · commit index ${number(commit)}`)
  set('members', ...members.map(member => {
    const [state, tone] = lookUp(MEMBER_STATES, member.state)
    return row([memberName(member, node), capitalize(member.role), span(`dot ${tone}`, state), known(member.lag, number),
      known(member.requests_per_second, number), known(member.cpu_cores, percent), known(member.resident_bytes, size),
      known(member.uptime_seconds, duration), member.version ?? (member.is_older ? 'older' : NONE)],
    { title: `Clients connect to ${member.client_address}` })
  }))
}

function showArchives ({ node, members }) {
  const archivers = members.filter(member => member.archive)
  get('archives').parentNode.parentNode.hidden = !archivers.length
  get('no-archive').hidden = archivers.length > 0
  set('archive-urls', [...new Set(archivers.map(member => member.archive.url))].filter(Boolean).join(' · '))
  set('archives', ...archivers.map(member => {
    const { archive } = member
    const [state, tone] = lookUp(ARCHIVE_STATES, archive.state)
    return row([memberName(member, node), span(`dot ${tone}`, state),
      known(archive.lag_seconds, seconds => seconds < 10 ? `${seconds.toFixed(1)} s` : duration(seconds)),
      known(archive.proof_age_seconds, seconds => `${duration(seconds)} ago`),
      known(archive.local_bytes, size), known(archive.cold_bytes, size)])
  }))
}

function levelNote ({ members, level, supported_level: supported }, version) {
  const isMixed = members.some(member => member.is_older || (member.version ?? version) !== version)
  return isMixed ? ` · releases are mixed, cluster level ${level} of ${supported}` : ''
}

// Clients mostly call the leader, so a follower's own charts may look idle.
function showClusterLoad ({ node, members }) {
  const elsewhere = sum(members.map(member => member.id === node ? 0 : member.requests_per_second ?? 0))
  set('elsewhere', elsewhere >= 1 ? `· the other members serve ${number(elsewhere)} req/s` : '')
}

function showEvents ({ events }) {
  const day = unixMs => new Date(unixMs).toLocaleDateString('en', { month: 'short', day: 'numeric' })
  set('events', ...[...events].reverse().map(event => element('li', {},
    element('time', { datetime: new Date(event.unix_ms).toISOString() },
      (day(event.unix_ms) === day(Date.now()) ? '' : `${day(event.unix_ms)}, `) + timeOfDay(event.unix_ms)),
    span(event.is_problem ? 'warn' : '', capitalize(event.text)))))
}

export function showCluster (cluster, status) {
  const { node, health } = cluster // A starting node has no identity yet.
  set('title', node ? `Firn node ${node}` : 'Firn node')
  set('identity', `release ${status.version}`,
    node ? ` · cluster ${cluster.cluster}${levelNote(cluster, status.version)}` : '')
  showVerdict(health.state, health.problems.length ? health.problems : [allIsWell(cluster)])
  get('panels').hidden = !node
  showMembers(cluster, status)
  showArchives(cluster)
  showClusterLoad(cluster)
  showEvents(cluster)
}
