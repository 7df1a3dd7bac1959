// SPDX-License-Identifier: Apache-2.0
//
// What depends on the viewer's permissions: space by prefix, and the levels with their keys.
import { gauge, get, row, set, span, withCode } from './dom.js'
import { NONE, decodeKey, estimate, percent, size, sum, timeOfDay } from './format.js'
import { drawLevels } from './levels_picture.js'

const AREAS = { firn: 'firn.v1 keys', etcd: 'etcd keys', changes: 'Change feed', internal: 'Sessions, leases, users, rest' }

const keyspaceText = name => name === null ? '(hidden)' : decodeKey(name)
const areaText = ({ area, keyspace }) => area === 'keyspace' ? span('key', `keyspace ${keyspaceText(keyspace)}`) : AREAS[area]

function showViewer ({ user, obstacle, takes_token: takesToken }, hasToken) {
  const text = obstacle ? `Names are hidden, because ${obstacle}.` : ''
  set('viewer', ...user ? ['Showing the names that ', span('key', user), ' may read.'] : withCode(text))
  get('access').hidden = !user && !obstacle
  get('login').hidden = !takesToken || Boolean(user)
  get('logout').hidden = !hasToken
}

function showSpace ({ areas, error, unix_ms: measured }) {
  const total = sum(areas.map(area => area.bytes))
  const line = (name, { bytes, old_bytes: old, keys }, className) => row([name,
    gauge(percent(bytes / total), (bytes - old) / total, old / total), size(bytes),
    old ? percent(old / bytes) : NONE, keys ? estimate(keys) : NONE], { class: className })
  const prefixLine = each => line(each.prefix === null ? span('hidden-key', 'hidden') : span('key', decodeKey(each.prefix)),
    each, `depth-${Math.min(4, each.depth)}`)
  set('key-count', error ? NONE : estimate(sum(areas.map(area => area.keys))))
  set('measured', `estimated at ${timeOfDay(measured)}`)
  set('no-space', ...withCode(error ? `The node ${error}.` : total ? '' : 'No keys yet.'))
  get('space').parentNode.hidden = !total
  set('space', ...areas.flatMap(area => [
    line(areaText(area), area, 'area'),
    ...area.prefixes.map(prefixLine),
    ...area.prefixes.length && area.other.bytes ? [line(span('note', 'all others'), area.other, 'depth-1')] : []]))
}

function boundaryText ({ area, key, keyspace }, { obstacle }) {
  if (area === 'internal' || area === 'changes') return obstacle ? null : `(${area})`
  if (key === null) return null
  return (area === 'etcd' ? 'etcd:' : keyspace ? `${keyspaceText(keyspace)}:` : '') + decodeKey(key)
}

export function showKeys ({ viewer, space, levels }, hasToken) {
  showViewer(viewer, hasToken)
  showSpace(space)
  set('table-bytes', size(sum(levels.map(level => level.total_bytes))))
  drawLevels(levels.map(level => ({
    ...level,
    spans: level.spans.map(each => ({ ...each, first: boundaryText(each.first, viewer), last: boundaryText(each.last, viewer) }))
  })))
}
