'use strict'
// SPDX-License-Identifier: Apache-2.0
//
// Which options each call accepts, and what another name there probably means.

const native = require('./native')
const { TRANSACTION } = require('./internal')

const ENCODINGS = ['keyEncoding', 'valueEncoding']
const ABSTRACT_OPEN = [...ENCODINGS, 'createIfMissing', 'errorIfExists', 'passive']
// Those of classic-level and level. Only the first two have an effect.
const CLASSIC_OPEN = ['compression', 'writeBufferSize', 'cacheSize', 'blockSize', 'maxOpenFiles',
  'blockRestartInterval', 'maxFileSize', 'multithreading', 'prefix', 'version']
const FIRN_OPEN = [...native.optionNames, 'reader', 'archive', 'archiveKey', 'archiveKeyFile', 'userlandOptions', 'strict']
// No hook or plugin explains these. One may well have a 'strict' of its own.
const FIRN_NAMES = new Set([...FIRN_OPEN, 'expireAfter'].filter(name => !ABSTRACT_OPEN.includes(name) && name !== 'strict'))
// They take effect only when a level opens.
const SETTINGS = [...FIRN_NAMES, 'at', 'writeBufferSize', 'strict']
// Programs share one object among reads and writes, so all of them accept these.
const OPERATION = [...ENCODINGS, 'snapshot', 'signal', 'sync', 'fillCache', TRANSACTION]
const RANGE = [...OPERATION, 'gt', 'gte', 'lt', 'lte', 'reverse', 'limit', 'keys', 'values', 'highWaterMarkBytes', 'highWaterMark']
// The operations of a write event may be written again.
const BATCH = [...OPERATION, 'type', 'key', 'value', 'sublevel', 'expireAfter', 'encodedKey', 'encodedValue']

const place = (description, names) => ({ description, names: new Set(names) })
const PLACES = {
  database: place('a database', [...ABSTRACT_OPEN, ...CLASSIC_OPEN, ...FIRN_OPEN, 'at', 'resources']),
  archive: place('a function of the archive', [...ABSTRACT_OPEN, ...CLASSIC_OPEN, ...FIRN_OPEN, 'resources']),
  keyspace: place('a keyspace', [...ABSTRACT_OPEN, 'compression', 'expireAfter']),
  sublevel: place('a sublevel', [...ABSTRACT_OPEN, ...CLASSIC_OPEN, 'separator', 'manifest']),
  read: place('a read', OPERATION),
  put: place('put()', [...OPERATION, 'expireAfter']),
  merge: place('add(), increment() or append()', [...OPERATION, 'expireAfter']),
  del: place('del()', OPERATION),
  batch: place('a batch', BATCH),
  chainedWrite: place("a chained batch's write()", OPERATION),
  iterator: place('an iterator', [...RANGE, 'expiry']),
  clear: place('clear()', RANGE),
  range: place('approximateSize() or compactRange()', OPERATION),
  transaction: place('transaction()', []),
  transact: place('transact()', ['sync', 'attempts']),
  commit: place('commit()', ['sync']),
  view: place("a transaction's keyspace()", []),
  keyspaces: place('keyspaces()', []),
  dropKeyspace: place('dropKeyspace()', []),
  settle: place('settle()', []),
  checkpoint: place('checkpoint()', []),
  backup: place('backup()', []),
  restore: place('restore()', ['strict']),
  bulkLoad: place('bulkLoad()', ENCODINGS),
  changes: place('changesSince()', [...ENCODINGS, 'prefix', 'wait', 'signal']),
  resources: place('Resources', ['memoryBudgetBytes', 'backgroundThreads', 'strict']),
  rotation: place('rotateArchiveKey()', ['archiveKey', 'archiveKeyFile', 'newArchiveKey', 'newArchiveKeyFile', 'keepOldKey', 'strict']),
  verify: place('verify()', []),
  scrub: place('setScrub()', ['bytesPerSecond', 'pause']),
  wait: place('catchUp() or syncArchive()', ['timeout'])
}

const ADVICE = new Map(Object.entries({
  ttl: "use 'expireAfter'",
  expireAfter: 'set it on a put or on a keyspace',
  durability: "use 'sync'",
  readOnly: 'set it on the database',
  prefix: "use 'gte' and 'lt', or a sublevel",
  sublevel: 'use it in a batch, or call the sublevel',
  keyspace: "in a batch, pass the keyspace as 'sublevel'",
  transaction: 'call the transaction, or its keyspace()'
}))

const normalize = name => name.replaceAll('_', '').toLowerCase()
const spellingOf = (name, { names }) => [...names].find(known => normalize(known) === normalize(name))
const FIRN_SPELLINGS = new Set([...FIRN_NAMES].filter(name => /[A-Z]/.test(name)).map(normalize))

// The names that other APIs have for an option. They count only in a call that has that option.
const FOREIGN_NAMES = new Map(Object.entries({
  gte: ['prefix', 'startswith', 'range', 'key', 'start', 'startkey', 'from', 'after', 'ge', 'min', 'lower', 'lowerbound',
    'end', 'endkey', 'to', 'before', 'le', 'max', 'upper', 'upperbound', 'offset', 'skip'],
  reverse: ['descending'],
  expireAfter: ['expire', 'expires', 'expirein', 'expiresin', 'expireat', 'expiresat'],
  sync: ['fsync'],
  archiveKey: ['encryptionkey']
}).flatMap(([option, names]) => names.map(name => [name, option])))

// Records are spread into a batch, and may have fields of these names.
function optionMeantBy (name, place) {
  const option = FOREIGN_NAMES.get(normalize(name))
  return place !== PLACES.batch && place.names.has(option) ? option : undefined
}

// Whether the option is meant for Firn, even if a hook or a plugin could read it.
function isMistake (name, value, place) {
  const meant = optionMeantBy(name, place)
  if (meant !== undefined) return meant !== 'gte' || value.length !== 0 // An empty prefix or bound selects all keys.
  if (name === 'at') return value.time !== undefined || value.sequence !== undefined
  if (ADVICE.has(name.toLowerCase()) || FIRN_NAMES.has(name) || FIRN_SPELLINGS.has(normalize(name))) return true
  // Records are spread into a batch, so a short name such as 'Type' is more likely the caller's own there.
  const spelling = spellingOf(name, place)
  return spelling !== undefined && (place !== PLACES.batch || /[A-Z]/.test(spelling))
}

function adviceOn (name, place, otherwise = 'remove it') {
  const spelling = spellingOf(name, place)
  if (spelling !== undefined) return `use '${spelling}'`
  if (place === PLACES.chainedWrite && name === 'sublevel') return 'set it on each put() and del()'
  const meant = optionMeantBy(name, place)
  return ADVICE.get(name) ?? ADVICE.get(name.toLowerCase()) ??
    (meant === undefined ? otherwise : `use '${meant}'${meant === 'gte' ? " and 'lt'" : ''}`)
}

module.exports = { PLACES, SETTINGS, isMistake, adviceOn }
